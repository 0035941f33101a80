<?xml version="1.0"?>
<!DOCTYPE module PUBLIC
    "-//Checkstyle//DTD Checkstyle Configuration 1.3//EN"
    "https://checkstyle.org/dtds/configuration_1_3.dtd">
<!-- What the compiler and the formatter do not see. Each rule stands for a mistake, not a taste. -->
<module name="Checker">
  <property name="fileExtensions" value="java"/>
  <property name="severity" value="error"/>

  <!-- Every package says what to open first. -->
  <module name="JavadocPackage">
    <property name="fileExtensions" value="java"/>
  </module>
  <!-- A file answers one question. -->
  <module name="FileLength">
    <property name="max" value="600"/>
  </module>
  <!-- Work that is left is an issue, not a comment. -->
  <module name="RegexpSingleline">
    <property name="format" value="\b(TODO|FIXME|XXX)\b"/>
    <property name="message" value="Open an issue for what is left to do."/>
  </module>
  <!-- Only commands and mains talk to people; everything else logs. -->
  <module name="RegexpSingleline">
    <property name="format" value="\bSystem\.(out|err)\b|\.printStackTrace\(\)"/>
    <property name="message" value="Log it, or print it from cli or quickstart."/>
  </module>
  <module name="SuppressWarningsFilter"/>
  <module name="SuppressionSingleFilter">
    <property name="files" value="[\\/](cli|quickstart)[\\/]src[\\/]|[\\/]anabranch[\\/]\w+[\\/]cli[\\/]\w+\.java$|Main\.java$"/>
    <property name="message" value="Log it"/>
  </module>
  <!-- Tests need no package description; golden tables may be long. -->
  <module name="SuppressionSingleFilter">
    <property name="files" value="[\\/]src[\\/]test[\\/]"/>
    <property name="checks" value="JavadocPackage|FileLength"/>
  </module>

  <module name="TreeWalker">
    <module name="SuppressWarningsHolder"/>

    <module name="AvoidStarImport"/>
    <module name="UnusedImports"/>
    <module name="RedundantImport"/>
    <module name="OuterTypeFilename"/>
    <module name="OneTopLevelClass"/>

    <module name="CovariantEquals"/>
    <module name="StringLiteralEquality"/>
    <module name="FallThrough"/>
    <module name="ModifiedControlVariable"/>
    <module name="InnerAssignment"/>
    <module name="EmptyStatement"/>
    <module name="UnusedLocalVariable"/>
    <module name="HideUtilityClassConstructor"/>
    <module name="FinalClass"/>
    <module name="MutableException"/>
    <module name="NoFinalizer"/>
    <module name="EmptyCatchBlock"/>
    <module name="IllegalCatch">
      <property name="illegalClassNames" value="java.lang.Throwable, Throwable"/>
    </module>

    <!-- Names of this project's concepts instead of these. -->
    <module name="IllegalType">
      <property name="illegalClassNames" value="java.util.Vector, java.util.Hashtable, java.util.Stack"/>
    </module>
    <module name="RegexpSinglelineJava">
      <property name="format" value="^package .*\.(utils?|common|impl|helpers?|misc|managers?)\b"/>
      <property name="message" value="Name the package after what lives in it."/>
    </module>
    <!-- On a cluster the job logs through Flink's SLF4J 1.7. -->
    <module name="RegexpSinglelineJava">
      <property name="format" value="\.at(Trace|Debug|Info|Warn|Error|Level)\("/>
      <property name="message" value="SLF4J 1.7 has no fluent API: call info, warn or error."/>
    </module>
    <!-- Results must not depend on the machine's language. -->
    <module name="RegexpSinglelineJava">
      <property name="format" value="\.to(Lower|Upper)Case\(\)"/>
      <property name="message" value="Give a Locale, usually Locale.ROOT."/>
    </module>

    <module name="MissingJavadocType">
      <property name="scope" value="public"/>
    </module>
    <module name="NonEmptyAtclauseDescription"/>
    <module name="InvalidJavadocPosition"/>
  </module>
</module>
