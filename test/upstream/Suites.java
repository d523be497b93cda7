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
    private static final Pattern JARS =
        Pattern.compile("(kafka(_2.13|-tools|-.*-integration-tests)|connect-.*)-[0-9.]+-test.jar");
    private static final Pattern STARTS_CLUSTER =
        Pattern.compile("test/api/ClusterT|Embedded(Kafka|Connect)(Cluster|Standalone)|QuorumTestHarness");
    private static final int CLASS_MINUTES = 30;

    private static final Path WORK = Path.of(".cache/upstream").toAbsolutePath();
    private static final Map<String, Integer> COUNTS = new ConcurrentSkipListMap<>();

    /** A line of OneClass. The test is class.method, with #n behind it for each set of parameters. */
    private record Result(String verdict, String test, String why) {
        static Result parse(String line) {
            String[] words = (line + " ").split(" ", 3);
            return new Result(words[0], words[1], words[2].strip());
        }

        boolean is(String verdicts) { return verdict.matches(verdicts); }

        @Override
        public String toString() { return (verdict + " " + test + " " + why).strip(); }
    }

    public static void main(String[] args) throws Exception {
        Pattern wanted = Pattern.compile(args.length > 0 ? args[0] : "");
        String methods = args.length > 1 ? args[1] : "";
        String known = System.getenv("KNOWN") != null ? "^$" : Files.readAllLines(Path.of("test/upstream/known.txt"))
            .stream().filter(line -> !line.isBlank() && !line.startsWith("#")).collect(Collectors.joining("|"));
        var left = new ConcurrentLinkedQueue<>(classes());
        left.removeIf(type -> !wanted.matcher(type + ".").find());
        OneClass.killChildrenAtExit();
        try (var results = new PrintStream(WORK.resolve("logs/results.txt").toFile());
                var jobs = Executors.newVirtualThreadPerTaskExecutor()) {
            var all = IntStream.range(0, Integer.getInteger("jobs")).mapToObj(job -> jobs.submit(() -> {
                for (String type; (type = left.poll()) != null;) {
                    for (var result : twice(job, type, methods, known)) {
                        COUNTS.merge(result.verdict, 1, Integer::sum);
                        results.println(result);
                        if (result.is("failed|crash|flaky")) System.out.println(result);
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
    private static List<Result> twice(int job, String type, String methods, String known) throws Exception {
        if (Pattern.compile(known).matcher(type + ".").find()) return List.of(new Result("known", type + ".*", ""));
        var results = run(job, type, methods, known);
        String failed = results.stream().filter(r -> r.is("failed")).map(r -> Pattern.quote(r.test.split("#")[0]) + "$")
            .distinct().collect(Collectors.joining("|"));
        if (failed.isEmpty()) return results;
        for (var again : run(job, type, failed, known)) {
            if (again.is("crash")) results.add(again);
            if (!again.is("passed")) continue;
            results.replaceAll(r -> r.is("failed") && r.test.equals(again.test) ? new Result("flaky", r.test, r.why) : r);
        }
        return results;
    }

    private static List<Result> run(int job, String type, String methods, String known) throws Exception {
        Path said = WORK.resolve("logs/job-" + job), scratch = Files.createTempDirectory(WORK, "scratch");
        // The optimizing compiler costs these short processes more than it saves, unless they make keys for TLS.
        int compiler = type.matches(".*(Ssl|SSL|UserClientIdQuota).*") ? 4 : 1;
        Process p = new ProcessBuilder("java", "-XX:TieredStopAtLevel=" + compiler, "-XX:+UseSerialGC", "-Xmx2g",
            "-XX:-PrintWarnings", "-cp", System.getProperty("java.class.path"), "-Djava.io.tmpdir=" + scratch,
            "-Dports=" + (10_000 + 1000 * job), "-Dmillrace=" + Path.of("bin/millrace").toAbsolutePath(),
            "-Dlog4j2.configurationFile=" + Path.of("test/upstream/log4j2.properties").toAbsolutePath(),
            OneClass.class.getName(), WORK.resolve("logs").toString(), type, methods, known)
            .directory(scratch.toFile()).redirectOutput(said.toFile())
            .redirectError(ProcessBuilder.Redirect.DISCARD).start();
        if (!p.waitFor(CLASS_MINUTES, TimeUnit.MINUTES)) p.destroy();
        int code = p.waitFor();
        org.apache.kafka.common.utils.Utils.delete(scratch.toFile());
        var results = new ArrayList<>(Files.readAllLines(said).stream().map(Result::parse).toList());
        if (code != 0) results.add(new Result("failed", type + ".", "did not come to its end: exit code " + code));
        return results;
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
            return true; // it is run, and so fails with the name of what pom.xml leaves out
        }
        return false;
    }
}
