package millrace;

import java.io.*;
import java.lang.reflect.Modifier;
import java.nio.charset.StandardCharsets;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.regex.Pattern;
import java.util.stream.*;
import java.util.zip.ZipFile;

/** Finds Kafka's tests that start a cluster, and runs each class in a process of its own. run.sh says how it is used. */
public final class Suites {
    private static final Pattern JARS = Pattern.compile("kafka(_2.13|-tools|-.*-integration-tests)-[0-9.]+-test.jar");
    private static final Pattern STARTS_CLUSTER =
        Pattern.compile("test/api/ClusterT|EmbeddedKafkaCluster|QuorumTestHarness");
    private static final int CLASS_MINUTES = 30;

    private static final Path WORK = Path.of(".cache/upstream").toAbsolutePath();
    private static final Map<String, Integer> COUNTS = new ConcurrentSkipListMap<>();

    public static void main(String[] args) throws Exception {
        String wanted = args.length > 0 ? args[0] : "";
        String known = System.getenv("KNOWN") != null ? "^$" : Files.readAllLines(Path.of("test/upstream/known.txt"))
            .stream().filter(line -> !line.isBlank() && !line.startsWith("#")).collect(Collectors.joining("|"));
        var left = new ConcurrentLinkedQueue<>(classes());
        left.removeIf(type -> !Pattern.compile(wanted).matcher(type + ".").find());
        OneClass.killChildrenAtExit();
        try (var results = new PrintStream(WORK.resolve("logs/results.txt").toFile());
                var jobs = Executors.newVirtualThreadPerTaskExecutor()) {
            var all = IntStream.range(0, Integer.getInteger("jobs")).mapToObj(job -> jobs.submit(() -> {
                for (String type; (type = left.poll()) != null;) {
                    for (String line : twice(job, type, args.length > 1 ? args[1] : "", known)) {
                        COUNTS.merge(line.split(" ")[0], 1, Integer::sum);
                        results.println(line);
                        if (line.matches("(failed|crash|flaky) .*")) System.out.println(line);
                    }
                }
                return null;
            })).toList();
            for (var job : all) job.get();
        }
        System.out.println(COUNTS + "; all is in " + WORK.resolve("logs"));
        System.exit(COUNTS.containsKey("failed") || COUNTS.containsKey("crash") || !COUNTS.containsKey("passed") ? 1 : 0);
    }

    /** The tests race with their brokers, also with Kafka. One that fails is flaky if it passes a second run. */
    private static List<String> twice(int job, String type, String methods, String known) throws Exception {
        if (Pattern.compile(known).matcher(type + ".").find()) return List.of("known " + type + ".*");
        var lines = run(job, type, methods, known);
        String failed = lines.stream().filter(line -> line.startsWith("failed "))
            .map(line -> Pattern.quote(line.split("[ #]")[1]) + "$").distinct().collect(Collectors.joining("|"));
        if (failed.isEmpty()) return lines;
        var passed = run(job, type, failed, known).stream().filter(line -> line.matches("(passed|crash) .*")).toList();
        return Stream.concat(passed.stream().filter(line -> line.startsWith("crash ")), lines.stream().map(line ->
            line.startsWith("failed ") && passed.contains("passed " + line.split(" ")[1] + " ")
                ? line.replaceFirst("failed", "flaky") : line)).toList();
    }

    private static List<String> run(int job, String type, String methods, String known) throws Exception {
        Path said = WORK.resolve("logs/job-" + job), scratch = Files.createTempDirectory(WORK, "scratch");
        Process p = new ProcessBuilder("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx2g",
            "-XX:-PrintWarnings", "-cp", System.getProperty("java.class.path"), "-Djava.io.tmpdir=" + scratch,
            "-Dports=" + (10_000 + 1000 * job), "-Dmillrace=" + Path.of("bin/millrace").toAbsolutePath(),
            "-Dlog4j2.configurationFile=" + Path.of("test/upstream/log4j2.properties").toAbsolutePath(),
            OneClass.class.getName(), WORK.resolve("logs").toString(), type, methods, known)
            .directory(scratch.toFile()).redirectOutput(said.toFile())
            .redirectError(ProcessBuilder.Redirect.DISCARD).start();
        if (!p.waitFor(CLASS_MINUTES, TimeUnit.MINUTES)) p.destroy();
        int code = p.waitFor();
        org.apache.kafka.common.utils.Utils.delete(scratch.toFile());
        var lines = new ArrayList<>(Files.readAllLines(said));
        if (code != 0) lines.add("failed " + type + ". did not come to its end: exit code " + code);
        return lines;
    }

    /** The largest first, since they tend to take longest. */
    private static List<String> classes() throws IOException {
        var sizes = new HashMap<String, Long>();
        for (File jar : WORK.resolve("lib").toFile().listFiles(f -> JARS.matcher(f.getName()).matches())) {
            try (var zip = new ZipFile(jar)) {
                for (var entry : Collections.list(zip.entries())) {
                    if (!entry.getName().endsWith("Test.class")) continue;
                    String type = entry.getName().replace(".class", "").replace('/', '.');
                    if (startsCluster(type)) sizes.put(type, entry.getSize());
                }
            }
        }
        return sizes.keySet().stream().sorted(Comparator.comparing(sizes::get).reversed()).toList();
    }

    private static boolean startsCluster(String name) throws IOException {
        try {
            Class<?> type = Class.forName(name, false, Suites.class.getClassLoader());
            if (Modifier.isAbstract(type.getModifiers())) return false;
            for (; type != Object.class; type = type.getSuperclass()) {
                try (var in = ClassLoader.getSystemResourceAsStream(type.getName().replace('.', '/') + ".class")) {
                    var bytes = new String(in.readAllBytes(), StandardCharsets.ISO_8859_1);
                    if (STARTS_CLUSTER.matcher(bytes).find()) return true;
                }
            }
        } catch (ClassNotFoundException | LinkageError _) {
            // it needs a library that pom.xml leaves out
        }
        return false;
    }
}
