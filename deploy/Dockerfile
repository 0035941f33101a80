# syntax=docker/dockerfile:1
# The images of docker-compose.yml:
#   flink      runs the job
#   operator   has the operator commands, without PyTorch
#   anabranch  also has the commands that train and the built-in models
#   site       is a Python site that reads all kinds of table, without PyTorch
#   serve      is a whole server, with the Python commands
# Versions are those of pom.xml.

FROM maven:3.10-eclipse-temurin-25 AS sources
WORKDIR /anabranch
# Sources only, so that a change of configuration does not repeat the Maven build.
COPY pom.xml LICENSE NOTICE ./
COPY .mvn .mvn
COPY deploy/pom.xml deploy/
COPY protocol protocol
COPY kafka-setup kafka-setup
COPY udf udf
COPY client client
COPY job job
COPY server server
COPY tools tools
COPY dev dev

FROM sources AS build
RUN --mount=type=cache,target=/root/.m2 \
    mvn -q -B -ntp -Dmaven.test.skip=true -Dspotless.check.skip=true -Dcheckstyle.skip=true \
        -pl tools/cli,deploy -am package \
    && mkdir lib \
    && cp $(tr ':' ' ' <tools/cli/target/launcher/classpath) tools/cli/target/cli-*.jar tools/cli/target/launcher/jvm*.options lib/ \
    && rm lib/*-tests.jar

FROM build AS build-training
RUN --mount=type=cache,target=/root/.m2 \
    mvn -q -B -ntp -Dmaven.test.skip=true -Dspotless.check.skip=true -Dcheckstyle.skip=true \
        -pl tools/quickstart -am package \
    && rm lib/*.jar \
    && cp $(tr ':' ' ' <tools/quickstart/target/launcher/classpath) tools/quickstart/target/quickstart-*.jar lib/

# Flink 2.3 has no image with Java 25.
FROM flink:2.3.0-java21 AS flink
# For checkpoints at s3:// addresses.
RUN mkdir -p plugins/s3-fs-presto && cp opt/flink-s3-fs-presto-*.jar plugins/s3-fs-presto/
# ND4J for report.similarity: in Flink's lib/, where its native code is loaded once.
COPY --from=build --chown=flink:flink /anabranch/deploy/target/nd4j/ lib/
COPY --from=build --chown=flink:flink /anabranch/job/target/anabranch-job.jar /anabranch/job/target/job-*-cluster.jar job/target/
COPY --chown=flink:flink deploy/federation.yaml deploy/
COPY --chown=flink:flink deploy/flink/config.yaml conf/
# Volumes that are mounted here take the owner along.
RUN mkdir state

FROM eclipse-temurin:25-jre AS command-line
RUN useradd --create-home --uid 1001 anabranch
# Kubernetes' runAsNonRoot accepts only a number.
USER 1001
WORKDIR /anabranch
# What the doctor has Flink run.
COPY --from=build /anabranch/job/target/job-*-cluster.jar job/target/
COPY --chmod=755 deploy/anabranch .

FROM command-line AS operator
COPY --from=build /anabranch/lib/ lib/
# For the Flink cluster that serve embeds.
COPY --from=build /anabranch/deploy/target/nd4j/ lib/
COPY deploy/federation.yaml deploy/

FROM command-line AS anabranch
COPY --from=build-training /anabranch/lib/ lib/
COPY deploy/federation.yaml deploy/

FROM python:3.15-slim AS python-package
RUN python -m venv /opt/anabranch && useradd --create-home --uid 1001 anabranch
ENV PATH=/opt/anabranch/bin:$PATH

FROM python-package AS wheel
WORKDIR /anabranch
COPY protocol protocol
COPY python/pyproject.toml python/hatch_build.py python/version.py python/README.md python/LICENSE python/NOTICE python/
COPY python/src python/src
RUN pip wheel --quiet --no-deps --wheel-dir /wheels ./python

FROM wheel AS server-wheel
COPY --from=sources /opt/java/openjdk /opt/java/openjdk
COPY --from=sources /usr/share/maven /opt/maven
COPY --from=sources /anabranch ./
COPY python/simulate python/simulate
ENV JAVA_HOME=/opt/java/openjdk PATH=/opt/maven/bin:$PATH
RUN --mount=type=cache,target=/root/.m2 \
    pip wheel --quiet --no-deps --wheel-dir /wheels ./python/simulate

FROM python-package AS site
RUN apt-get update && apt-get install --yes --no-install-recommends bubblewrap && rm -rf /var/lib/apt/lists/*
RUN --mount=type=bind,from=wheel,source=/wheels,target=/wheels \
    pip install --quiet --no-cache-dir "$(ls /wheels/*.whl)[formats,sql]"
USER 1001
# Mount a volume here. It holds the site's state and its privacy journal.
WORKDIR /home/anabranch
CMD ["anabranch", "site", "site.invite"]

FROM eclipse-temurin:25-jre AS java

FROM python-package AS serve
COPY --from=java /opt/java/openjdk /opt/java/openjdk
ENV JAVA_HOME=/opt/java/openjdk
RUN --mount=type=bind,from=server-wheel,source=/wheels,target=/wheels \
    pip install --quiet --no-cache-dir "$(ls /wheels/anabranch-*.whl)[tables]" /wheels/anabranch_simulate-*.whl
USER 1001
# Mount a volume here. It holds federation.yaml, the topics and the runs.
WORKDIR /home/anabranch
CMD ["anabranch", "serve"]
