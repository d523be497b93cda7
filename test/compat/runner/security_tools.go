package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"millrace/test/pki"
)

// commandLine is run in the directory of the keys; @NAME is a listener's address.
type commandLine struct {
	text, in string
	want     string // a pattern of what it prints, followed by "exit CODE"
}

const (
	succeeds = `(?s:.*)exit 0$`
	measures = `(?s:.*)exit [03]$` // loadgen's figures are void on a busy machine

	asAdmin     = " --bootstrap-server @sasl13 --command-config admin.properties "
	asCarol     = " --bootstrap-server @sasl12 --command-config carol.properties "
	aclTool     = "org.apache.kafka.tools.AclCommand"
	carolConfig = configCommand + asAdmin + "--entity-type users --entity-name carol "

	asDave     = " --user dave --sasl scram-sha-512 --password "
	listTopics = "millrace topic list --tls-ca ca.pem --brokers "
	asAlice    = " --brokers @sasl13 --command-config alice.properties "
	shortLoad  = " --topic open.load --partitions 2 --create --warmup 0s --duration 1s --quiet --json "
)

// stories are uses of command line tools. Ours are among them, so that they are held to Kafka, too.
var stories = []struct {
	client, name string
	lines        []commandLine
}{
	{"java-tools", "kafka-configs: users and quotas", []commandLine{
		{carolConfig + "--alter --add-config SCRAM-SHA-512=[iterations=8192,password=carols]", "", succeeds},
		{carolConfig + "--alter --add-config producer_byte_rate=1048576", "", succeeds},
		{carolConfig + "--describe", "", `(?s)producer_byte_rate=1048576.*SCRAM-SHA-512=iterations=8192` + succeeds},
	}},
	{"java-tools", "kafka-acls and the console tools", []commandLine{
		{aclTool + asAdmin + "--add --allow-principal User:carol --producer --consumer --topic letters --group carol",
			"", succeeds},
		{aclTool + asAdmin + "--list --topic letters", "", `User:carol, host=\*, operation=WRITE.*ALLOW`},
		{aclTool + asCarol + "--list", "", `(?s)ClusterAuthorizationException.*exit 1$`},
		{consoleIn + asCarol + "--topic letters", "one\ntwo\n", succeeds},
		{consoleOut + asCarol + "--topic letters --group carol --from-beginning --max-messages 2", "",
			"one\ntwo\n" + succeeds},
		{aclTool + asAdmin + "--remove --force --group carol", "", succeeds},
		{groupCommand + asCarol + "--describe --group carol", "", "GroupAuthorizationException"},
		{carolConfig + "--alter --delete-config SCRAM-SHA-512", "", succeeds},
		{aclTool + asCarol + "--list", "", "SaslAuthenticationException"},
	}},
	{"millrace", "profile, user, acl", []commandLine{
		{"millrace profile create test --command-config admin.properties --brokers @sasl13", "", succeeds},
		{"millrace profile use test", "", succeeds},
		{"millrace profile describe", "", `password +\(hidden\)`},
		{"millrace user create dave", "first\n", succeeds},
		{"millrace topic create notes", "", succeeds},
		{"millrace user list", "", `dave +SCRAM-SHA-256 +4096\ndave +SCRAM-SHA-512`},
		{"millrace user create dave", "again\n", `exists.*\nexit 1`},
		{"millrace topic describe notes" + asDave + "first", "", `no right.*TOPIC_AUTHORIZATION_FAILED`},
		{"millrace acl list" + asDave + "first", "", `no right.*CLUSTER_AUTHORIZATION_FAILED.\nexit 1`},
		{"millrace acl create --allow-principal dave --producer --consumer --topic notes --group dave", "", succeeds},
		{"millrace acl list --group dave", "", `User:dave +\* +GROUP +dave +LITERAL +READ +ALLOW\nexit 0`},
		{"millrace topic produce notes" + asDave + "first", "hello\n", succeeds},
		{"millrace user update dave", "second\n", succeeds},
		{"millrace topic list" + asDave + "first", "", `the password is wrong.*\nexit 1`},
		{"millrace topic consume notes -g dave -n 1" + asDave + "second", "", "hello" + succeeds},
		{"millrace topic consume notes -g other -n 1" + asDave + "second", "", `no right.*GROUP_AUTHORIZATION_FAILED`},
		{"millrace acl delete --principal dave --json", "", `"operation": "WRITE"` + succeeds},
		{"millrace acl delete --principal dave", "", `nothing was deleted\nexit 1`},
		{"millrace user delete dave", "", succeeds},
		{"millrace topic list" + asDave + "second", "", `there is no user "dave"`},
	}},
	{"millrace", "quota", []commandLine{
		{"millrace quota set --name user=dave --default client-id producer_byte_rate=2MiB", "", succeeds},
		{"millrace quota list --name user=dave", "", `user=dave,client-id=<default> +producer_byte_rate +2097152`},
		{"millrace quota set --default ip producer_byte_rate=1", "", `INVALID_REQUEST.\nexit 1`},
		{"millrace quota delete --name user=dave --default client-id producer_byte_rate", "", succeeds},
		{"millrace quota list --default client-id --json", "", `^\[\]` + succeeds},
	}},
	{"millrace", "says what is wrong", []commandLine{
		{listTopics + "@mtls13 --tls-cert alice.pem", "", succeeds},
		{listTopics + "@sasl13 --sasl oauthbearer --token-file alice.jwt", "", succeeds},
		{listTopics + "@sasl13 --sasl oauthbearer --token-file forged.jwt", "", "the token was refused"},
		{listTopics + "@tls --tls-ca other-ca.pem", "", "not trusted here"},
		{listTopics + "@expired", "", "has expired"},
		{listTopics + "@mtls13", "", "--tls-cert"},
		{listTopics + "@sasl13", "", `want a login \(--sasl\)`},
		{listTopics + "@plaintext", "", "not speak TLS"},
		{listTopics + "@tls --tls=false", "", "wants? TLS"},
		{listTopics + "@tls" + asDave + "x", "", "it has no SASL"},
		{listTopics + "@clear --tls=false" + asDave + "x", "", "does not offer SCRAM-SHA-512"},
	}},
	{"loadgen", "loads", []commandLine{
		{"loadgen verify --rate 2k" + asAlice + shortLoad + "-X sasl.password=" + password, "",
			`"client": ?"raw"` + measures},
		{"loadgen e2e --rate 100 --brokers @mtls12 --tls-ca ca.pem --tls-cert alice.pem" + shortLoad, "", measures},
		{"loadgen consume --sasl oauthbearer --token-file alice.jwt" + asAlice + shortLoad, "", measures},
		{"loadgen connections --idle 10 --slow 2 --rate 100" + asAlice + shortLoad, "", measures},
		{"loadgen txn --rate 500 --group open.txn" + asAlice + shortLoad, "", measures},
		{"loadgen produce --rate 1k" + asAlice + shortLoad + "--brokers @reauth", "", "the client is franz" + measures},
		{"loadgen produce --password wrong" + asAlice, "", `the password is wrong.*\nexit 1`},
		{"loadgen produce --user bob --topic open.load" + asAlice, "", `TOPIC_AUTHORIZATION_FAILED.*\nexit 1`},
	}},
}

func (s *secured) writeProperties() {
	for user, login := range map[string][3]string{
		"admin": {"PLAIN", "plain.Plain", password}, "alice": {"SCRAM-SHA-256", "scram.Scram", password},
		"carol": {"SCRAM-SHA-512", "scram.Scram", "carols"},
	} {
		pki.Write(s.dir, user+".properties", fmt.Appendf(nil, `security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=ca.pem
sasl.mechanism=%s
sasl.jaas.config=%sLoginModule required username=%q password=%q;
`, login[0], loginModules+login[1], user, login[2]))
	}
}

func (s *secured) tell(ctx context.Context, lines []commandLine) error {
	lags := s.addrs["controller"] != ""
	for _, line := range lines {
		err := s.say(ctx, line)
		// Kafka answers a change before its broker knows of it.
		for again := 0; err != nil && again < 3 && lags && strings.Contains(line.text, " list"); again++ {
			time.Sleep(200 * time.Millisecond)
			err = s.say(ctx, line)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", line.text, err)
		}
	}
	return nil
}

func (s *secured) say(ctx context.Context, line commandLine) error {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	words := strings.Fields(line.text)
	for i, w := range words {
		if listener, is := strings.CutPrefix(w, "@"); is {
			words[i] = s.addrs[listener]
		}
	}
	cmd := s.tools.jars.Tool(ctx, words[0], words[1:]...)
	if !strings.Contains(words[0], ".") {
		cmd = exec.CommandContext(ctx, filepath.Join(s.tools.repo, "bin", words[0]), words[1:]...)
	}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + s.dir} // nobody's own profile or brokers
	cmd.Dir, cmd.Stdin = s.dir, strings.NewReader(line.in)
	out, err := cmd.CombinedOutput()
	switch {
	case cmd.ProcessState == nil:
		return err
	case strings.Contains(string(out), password):
		return fmt.Errorf("it prints the password")
	}
	return has(fmt.Sprintf("%sexit %d", out, cmd.ProcessState.ExitCode()), line.want)
}
