# syntax=docker/dockerfile:1
# The two images of docker-compose.yml: "flink" runs the job, "anabranch" every other command.
# Versions are those of pom.xml.

FROM maven:3.9.11-eclipse-temurin-17 AS build
WORKDIR /anabranch
COPY . .
RUN --mount=type=cache,target=/root/.m2 \
    mvn -q -B -ntp -Dmaven.test.skip=true -Dspotless.check.skip=true -Dcheckstyle.skip=true \
        -pl tools/cli,deploy -am package \
    && mkdir lib \
    && cp $(tr ':' ' ' <tools/cli/target/launcher/classpath) tools/cli/target/cli-*.jar tools/cli/target/launcher/jvm.options lib/

FROM flink:2.2.1-java17 AS flink
# ND4J for report.similarity: in Flink's lib/, where its native code is loaded once.
COPY --from=build --chown=flink:flink /anabranch/deploy/target/nd4j/ lib/
COPY --from=build --chown=flink:flink /anabranch/job/target/job-*-cluster.jar job/target/
COPY --chown=flink:flink deploy/federation.yaml deploy/
COPY --chown=flink:flink deploy/flink/config.yaml conf/
# Volumes that are mounted here take the owner along.
RUN mkdir state

FROM eclipse-temurin:17-jre AS anabranch
RUN useradd --create-home anabranch
USER anabranch
WORKDIR /anabranch
COPY --from=build /anabranch/lib/ lib/
# What the doctor has Flink run.
COPY --from=build /anabranch/job/target/job-*-cluster.jar job/target/
COPY deploy/federation.yaml deploy/
COPY --chmod=755 deploy/anabranch .
