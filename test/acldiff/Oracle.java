import java.io.*;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.common.utils.SecurityUtils;
import org.apache.kafka.metadata.authorizer.*;
import org.apache.kafka.server.authorizer.*;

/** Kafka's StandardAuthorizer behind lines of text: one answer for each line of decisions.go. */
public class Oracle {
    record Client(KafkaPrincipal principal, InetAddress clientAddress) implements AuthorizableRequestContext {
        public String listenerName() { return "L"; }
        public SecurityProtocol securityProtocol() { return SecurityProtocol.PLAINTEXT; }
        public int requestType() { return 0; }
        public int requestVersion() { return 0; }
        public String clientId() { return ""; }
        public int correlationId() { return 0; }
    }

    static final StandardAuthorizer authorizer = new StandardAuthorizer();
    static final Map<AclBinding, Uuid> ids = new HashMap<>();
    static long made;

    public static void main(String[] args) throws IOException {
        authorizer.withPluginMetrics(new PluginMetricsImpl(new Metrics(), Map.of()));
        authorizer.completeInitialLoad();
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintWriter(new OutputStreamWriter(System.out, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            out.println(answer(line.split(" ", -1)));
        }
        out.flush();
    }

    static Object answer(String[] w) throws IOException {
        switch (w[0]) {
            case "empty":
                authorizer.configure(Map.of("allow.everyone.if.no.acl.found", w[1]));
                authorizer.loadSnapshot(Map.of());
                ids.clear();
                return authorizer.aclCount();
            case "add":
                var acl = new StandardAcl(type(w[1]), w[2], pattern(w[3]), w[4], w[5], operation(w[6]), permission(w[7]));
                var id = new Uuid(1, ++made);
                if (ids.putIfAbsent(acl.toBinding(), id) == null) authorizer.addAcl(id, acl);
                return authorizer.aclCount();
            case "delete":
                var filter = new AclBindingFilter(new ResourcePatternFilter(type(w[1]), nullable(w[2]), pattern(w[3])),
                    new AccessControlEntryFilter(nullable(w[4]), nullable(w[5]), operation(w[6]), permission(w[7])));
                var gone = new TreeSet<String>();
                for (AclBinding b : authorizer.acls(filter)) {
                    authorizer.removeAcl(ids.remove(b));
                    var a = StandardAcl.fromAclBinding(b);
                    gone.add(a.resourceType().code() + " " + a.resourceName() + " " + a.patternType().code() + " "
                        + a.principal() + " " + a.host() + " " + a.operation().code() + " " + a.permissionType().code());
                }
                return String.join(",", gone);
            case "may":
                var action = new Action(operation(w[3]), new ResourcePattern(type(w[4]), w[5], PatternType.LITERAL), 1, false, false);
                return authorizer.authorize(client(w), List.of(action)).get(0) == AuthorizationResult.ALLOWED;
            default:
                return authorizer.authorizeByResourceType(client(w), operation(w[3]), type(w[4])) == AuthorizationResult.ALLOWED;
        }
    }

    static Client client(String[] w) throws IOException {
        return new Client(SecurityUtils.parseKafkaPrincipal(w[1]), InetAddress.getByName(w[2]));
    }

    static String nullable(String w) { return w.equals("null") ? null : w; }
    static ResourceType type(String w) { return ResourceType.fromCode(Byte.parseByte(w)); }
    static PatternType pattern(String w) { return PatternType.fromCode(Byte.parseByte(w)); }
    static AclOperation operation(String w) { return AclOperation.fromCode(Byte.parseByte(w)); }
    static AclPermissionType permission(String w) { return AclPermissionType.fromCode(Byte.parseByte(w)); }
}
