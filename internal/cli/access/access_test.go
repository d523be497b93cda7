package access

import (
	"fmt"
	"strings"
	"testing"

	"millrace/internal/cli"

	"github.com/spf13/cobra"
)

func TestBindings(t *testing.T) {
	for _, c := range []struct {
		filter      bool
		flags, want string
	}{
		{false, "--allow-principal CN=a,O=b --consumer --topic t --group g", "[User:CN=a,O=b * GROUP g LITERAL READ ALLOW " +
			"User:CN=a,O=b * TOPIC t LITERAL DESCRIBE ALLOW User:CN=a,O=b * TOPIC t LITERAL READ ALLOW]"},
		{false, "--deny-principal * --host ::1 --cluster --operation AlterConfigs,alter-configs",
			"[User:* ::1 CLUSTER kafka-cluster LITERAL ALTER_CONFIGS DENY]"},
		{true, "", "[  ANY  ANY ANY ANY]"},
		{true, "--principal User:a --topic t --resource-pattern-type match", "[User:a  TOPIC t MATCH ANY ANY]"},
	} {
		cmd := new(cobra.Command)
		o := newACLFlags(cmd, c.filter)
		if err := cmd.ParseFlags(strings.Fields(c.flags)); err != nil {
			t.Fatal(err)
		}
		if got, err := o.bindings(); fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, %v", c.flags, got, err)
		}
	}
}

func TestWrongUse(t *testing.T) {
	for line, want := range map[string]string{
		"acl delete":                                                                 "--all",
		"acl delete --topic=":                                                        "a name is empty",
		"acl delete --topic t --operation=":                                          "--operation is empty",
		"acl delete --producer --topic t --group g":                                  "no operation is given for the GROUP",
		"acl create --topic t --producer":                                            "--allow-principal",
		"acl create --allow-principal a --group g --operation write":                 "means nothing for a GROUP",
		"acl create --allow-principal a --topic t --consumer":                        "needs --group",
		"acl create --deny-principal a --topic hr.* --producer":                      "no topic is called so",
		"acl create --deny-principal a --cluster --operation all --host 10.0.0.0/8":  "one IP address",
		"quota set --name user=a,client-id=b producer_byte_rate=1":                   "of its own",
		"quota delete --name user=a producer_rate":                                   "want one of",
		"acl create --deny-principal a --cluster --operation all --host 2001:DB8::1": "as 2001:db8::1",
		"user create a --password mine":                                              "standard input",
		"user create a --iterations 1":                                               "4096",
		"user delete a --mechanism md5":                                              "scram-sha-256",
		"quota set --user a producer_byte_rate=1":                                    "--name",
		"quota set --name user=a producer_byte_rate=1iB":                             "above 0",
		"quota list --name user=a --default user":                                    "once",
		"quota list --default topic":                                                 "client-id",
		"user list --sasl gssapi":                                                    "want plain",
		"user list -X acks=1":                                                        "no setting of a connection",
	} {
		var out strings.Builder
		args := strings.Fields(line + " --brokers 127.0.0.1:1")
		code := cli.Run(t.Context(), cli.Noun("millrace", "", Commands()...), args, strings.NewReader(""), &out, &out)
		if code != cli.ExitUsage || !strings.Contains(out.String(), want) {
			t.Errorf("%s: code %d, %s", line, code, &out)
		}
	}
}
