package millrace;

import java.io.*;
import java.nio.file.*;
import java.util.regex.Pattern;
import org.junit.platform.engine.*;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.*;
import org.junit.platform.launcher.core.*;

/**
 * Runs the tests of one class: LOGS CLASS WANTED KNOWN, the last two regexes that are looked for in class.method. It
 * prints a line for each test: the verdict, the name, and why. All else goes to files below LOGS.
 */
public final class OneClass implements TestExecutionListener {
    private static final PrintStream OUT = System.out;

    private final Path logs;
    private final String type;

    private OneClass(Path logs, String type) {
        this.logs = logs;
        this.type = type;
    }

    static void say(String line) { OUT.println(line); }

    static void killChildrenAtExit() {
        Runnable kill = () -> ProcessHandle.current().descendants().toList().forEach(ProcessHandle::destroyForcibly);
        Runtime.getRuntime().addShutdownHook(new Thread(kill));
    }

    public static void main(String[] args) throws IOException {
        var run = new OneClass(Files.createDirectories(Path.of(args[0], args[1])), args[1]);
        Broker.logs = run.logs;
        var rest = new PrintStream(new FileOutputStream(run.logs.resolve("output.log").toFile(), true), true);
        System.setOut(rest);
        System.setErr(rest);
        killChildrenAtExit();
        Pattern wanted = Pattern.compile(args[2]), known = Pattern.compile(args[3]);
        PostDiscoveryFilter filter = test -> {
            if (!(test.getSource().orElse(null) instanceof MethodSource m)) return FilterResult.included("a class");
            String name = run.type + "." + m.getMethodName();
            if (!wanted.matcher(name).find()) return FilterResult.excluded("not asked for");
            if (!known.matcher(name).find()) return FilterResult.included("asked for");
            say("known " + name);
            return FilterResult.excluded("known");
        };
        LauncherFactory.create(LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build()).execute(
            LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(run.type)).filters(filter)
                .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
                .configurationParameter("junit.jupiter.execution.timeout.default", "5m").build(), run);
        System.exit(0); // tests that failed may have left threads
    }

    private String name(TestIdentifier test) {
        String method = test.getSource().orElse(null) instanceof MethodSource m ? m.getMethodName() : "";
        String last = test.getUniqueIdObject().getLastSegment().getValue();
        return method + (last.startsWith("#") ? last : "");
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (test.isTest()) Broker.logs = logs.resolve(name(test));
        System.out.println("=== " + name(test));
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        if (!test.isTest() && result.getThrowable().isEmpty()) return;
        result.getThrowable().ifPresent(Throwable::printStackTrace);
        String why = "", verdict = switch (result.getStatus()) {
            case SUCCESSFUL -> "passed";
            case ABORTED -> "skipped";
            case FAILED -> "failed";
        };
        for (var e = result.getThrowable().orElse(null); e != null; e = e.getCause()) {
            why = e.toString().replaceAll("\\s+", " ");
            if (e instanceof Inside) {
                verdict = "inside";
                break;
            }
        }
        say(verdict + " " + type + "." + name(test) + " " + why.substring(0, Math.min(why.length(), 300)));
    }
}
