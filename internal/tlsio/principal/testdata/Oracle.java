// Says what Java and Kafka make of the cases, whose last column it fills in:
//
//   java -cp 'KAFKA/libs/*' Oracle.java cases.tsv
import java.nio.file.*;
import java.util.*;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

public class Oracle {
    public static void main(String[] args) throws Exception {
        List<String> out = new ArrayList<>();
        for (String line : Files.readString(Path.of(args[0])).split("\n")) {
            String[] f = line.split("\t");
            String name;
            try {
                name = f[0].equals("DER") ? new X500Principal(HexFormat.of().parseHex(f[1])).getName()
                    : SslPrincipalMapper.fromRules(f[0]).getName(f[1]);
            } catch (Exception e) {
                name = "refused";
            }
            out.add(f[0] + "\t" + f[1] + "\t<" + name + ">");
        }
        Files.write(Path.of(args[0]), out);
    }
}
