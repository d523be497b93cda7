package access

import (
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"slices"
	"strings"

	"millrace/internal/cli"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// What Kafka accepts.
const minIterations, maxIterations = 4096, 16384

var hashes = map[kadm.ScramMechanism]func() hash.Hash{kadm.ScramSha256: sha256.New, kadm.ScramSha512: sha512.New}

// credential is what a broker tells of a user's password for one mechanism.
type credential struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
	code       kadm.ScramMechanism
}

func userCommand(a *cli.App) *cobra.Command {
	cmd := cli.Noun("user", "Create, list and delete SCRAM users, and change their passwords",
		userWrite(a, "create USER", "Create a user", false),
		userWrite(a, "update USER", "Give a user a new password", true), userList(a), userDelete(a))
	cmd.Example = "  echo 'correct horse' | millrace user create alice\n  millrace user list\n" +
		"  millrace user delete alice"
	return cmd
}

// credentials are those of one user, or with "" of all.
func credentials(ctx context.Context, a *cli.App, user string) ([]credential, error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	if user != "" {
		req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: user}}
	}
	resp, err := cli.Ask[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, a, req)
	if err != nil {
		return nil, err
	}
	list, err := []credential{}, cli.Refused("users", resp.ErrorCode, resp.ErrorMessage)
	for _, r := range resp.Results {
		if r.ErrorCode != kerr.ResourceNotFound.Code {
			err = cmp.Or(err, cli.Refused("users", r.ErrorCode, r.ErrorMessage))
		}
		for _, c := range r.CredentialInfos {
			code := kadm.ScramMechanism(c.Mechanism)
			list = append(list, credential{r.User, code.String(), c.Iterations, code})
		}
	}
	slices.SortFunc(list, func(x, y credential) int {
		return cmp.Or(cmp.Compare(x.User, y.User), cmp.Compare(x.code, y.code))
	})
	return list, err
}

// chosen are the mechanisms that --mechanism stands for.
func chosen(name string) (list []credential, err error) {
	for _, code := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		if name == "" || strings.EqualFold(name, code.String()) {
			list = append(list, credential{code: code})
		}
	}
	if list == nil {
		return nil, cli.Usage("--mechanism %q: want scram-sha-256 or scram-sha-512", name)
	}
	return list, nil
}

// affected are the credentials that a command is about: those chosen, or all that the user has.
func affected(ctx context.Context, a *cli.App, user, mechanism string, exists bool) ([]credential, error) {
	list, err := chosen(mechanism)
	if err != nil {
		return nil, err
	}
	has, err := credentials(ctx, a, user)
	switch {
	case err != nil:
		return nil, err
	case exists && len(has) == 0:
		return nil, cli.Failed("there is no user %s", user)
	case !exists && len(has) > 0:
		return nil, cli.Failed("user %s exists: 'millrace user update' changes the password", user)
	case exists && mechanism == "":
		return has, nil
	}
	return list, nil
}

// alterUser sends one change: Kafka takes only one for a user in a request.
func alterUser(ctx context.Context, a *cli.App, c credential, req *kmsg.AlterUserSCRAMCredentialsRequest) error {
	resp, err := cli.Ask[*kmsg.AlterUserSCRAMCredentialsResponse](ctx, a, req)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		err = cmp.Or(err, cli.Refused(c.code.String(), r.ErrorCode, r.ErrorMessage))
	}
	return err
}

func setPassword(ctx context.Context, a *cli.App, c credential, password string) error {
	h, salt := hashes[c.code], []byte(rand.Text())
	if h == nil {
		return cli.Failed("user %s has the unknown mechanism %d: choose one with --mechanism", c.User, c.code)
	}
	salted, err := pbkdf2.Key(h, password, salt, int(c.Iterations), h().Size())
	if err != nil {
		return err
	}
	return alterUser(ctx, a, c, &kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			{Name: c.User, Mechanism: int8(c.code), Iterations: c.Iterations, Salt: salt, SaltedPassword: salted},
		},
	})
}

func mechanismFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("mechanism", "", "only for scram-sha-256, or only for scram-sha-512")
}

func userWrite(a *cli.App, use, short string, exists bool) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Long: short + ". The password is asked for, or is the first line " +
		"of standard input.\n--user and --password say who you are yourself."}
	mechanism := mechanismFlag(cmd)
	iterations := cmd.Flags().Int32("iterations", 0, "of the password's hash: 4096, as for new users, to 16384")
	var password string
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) (err error) { // before the time limit begins
		if *iterations != 0 && (*iterations < minIterations || *iterations > maxIterations) {
			return cli.Usage("--iterations %d: want %d to %d", *iterations, minIterations, maxIterations)
		}
		if _, err = chosen(*mechanism); err == nil {
			password, err = readPassword(cmd)
		}
		return err
	}
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		list, err := affected(ctx, a, args[0], *mechanism, exists)
		if err != nil {
			return err
		}
		for _, c := range list {
			c.User, c.Iterations = args[0], cmp.Or(*iterations, c.Iterations, minIterations)
			if err := setPassword(ctx, a, c, password); err != nil {
				return err
			}
		}
		return a.Statuses("USER", []cli.Status{cli.Coded(args[0], 0, nil)})
	})
}

func userDelete(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "delete USER", Short: "Delete a user; ACLs and quotas of that name stay"}
	mechanism := mechanismFlag(cmd)
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		list, err := affected(ctx, a, args[0], *mechanism, true)
		if err != nil {
			return err
		}
		for _, c := range list {
			req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
			req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: args[0], Mechanism: int8(c.code)}}
			if err := alterUser(ctx, a, c, req); err != nil {
				return err
			}
		}
		return a.Statuses("USER", []cli.Status{cli.Coded(args[0], 0, nil)})
	})
}

func userList(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the users with their mechanisms"}
	return a.Verb(cmd, func(ctx context.Context, _ []string) error {
		list, err := credentials(ctx, a, "")
		if err != nil {
			return err
		}
		t := cli.NewTable("", "USER", "MECHANISM", "ITERATIONS")
		for _, c := range list {
			t.Row(c.User, c.Mechanism, c.Iterations)
		}
		return a.Show(list, t)
	})
}
