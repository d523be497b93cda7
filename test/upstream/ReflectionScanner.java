package org.apache.kafka.connect.runtime.isolation;

/**
 * Comes before Kafka's class of this name on the class path. Each worker of Connect's tests looks for its plug-ins
 * twice, to compare: in their manifests, and by reading every class of every jar. The second has nothing to do with a
 * broker, and takes most of the tests' time.
 */
public class ReflectionScanner extends ServiceLoaderScanner {}
