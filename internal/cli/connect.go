package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"millrace/internal/profile"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	defaultTimeout = 15 * time.Second
	dialTimeout    = 5 * time.Second
)

// App is what every admin command works with.
type App struct {
	Connection profile.Flags

	json    bool
	timeout time.Duration
	silent  bool // nobody reads why it failed

	embedded *Embedded // nil in a terminal

	in      io.Reader
	out     io.Writer
	cl      *kgo.Client
	abandon context.CancelFunc // ends all that cl waits for
	profile *profile.Profile   // nil until something connects
	http    *http.Client
}

// Commands are the admin commands: topic, group, txn, config, cluster.
func Commands() []*cobra.Command {
	a := new(App)
	cmds := []*cobra.Command{topicCommand(a), groupCommand(a), txnCommand(a), configCommand(a),
		clusterCommand(a)}
	for _, c := range cmds {
		a.Flags(c)
	}
	return cmds
}

// Verb fills in what a command has in common with the others: streams and a time
// limit. The client is made by the first request, after the arguments were read.
func (a *App) Verb(cmd *cobra.Command, run func(ctx context.Context, args []string) error) *cobra.Command {
	return a.Open(cmd, func(ctx context.Context, args []string) error {
		ctx, cancel := context.WithTimeout(ctx, a.timeout)
		defer cancel()
		defer a.close()
		return run(ctx, args)
	})
}

// close ends the client. A member leaves its group first, for which a broker that hangs gets no more than --timeout.
func (a *App) close() {
	if a.cl == nil {
		return
	}
	defer time.AfterFunc(a.timeout, a.abandon).Stop()
	a.cl.Close()
	a.abandon()
	a.cl = nil
}

// client connects at the first call.
func (a *App) client(ctx context.Context) (*kgo.Client, error) {
	if a.cl == nil {
		if err := a.connect(ctx); err != nil {
			return nil, err
		}
	}
	return a.cl, nil
}

// Open is Verb for commands that run on and make their own client.
func (a *App) Open(cmd *cobra.Command, run func(ctx context.Context, args []string) error) *cobra.Command {
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a.in, a.out = cmd.InOrStdin(), cmd.OutOrStdout()
		if a.embedded != nil {
			return run(cmd.Context(), args)
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return run(ctx, args)
	}
	return cmd
}

// connect makes the client and asks one broker for the others, so that a wrong
// address or login is told at once and in plain words.
func (a *App) connect(ctx context.Context, opts ...kgo.Opt) error {
	if err := a.openProfile(); err != nil {
		return err
	}
	for _, b := range a.profile.Brokers {
		if _, _, err := net.SplitHostPort(withPort(b)); err != nil {
			return Usage("--brokers %q: want HOST:PORT", b)
		}
	}
	opts = slices.Concat(a.profile.ClientOptions(min(dialTimeout, a.timeout)), []kgo.Opt{
		kgo.SeedBrokers(a.profile.Brokers...),
		kgo.ClientID("millrace-cli"),
		kgo.MaxVersions(versions()),
		kgo.RequestRetries(3),
		kgo.RetryTimeout(a.timeout),
		kgo.MetadataMinAge(100 * time.Millisecond),
	}, opts)
	if a.embedded != nil {
		opts = append(opts, a.embedded.Client...)
	}
	life, abandon := context.WithCancel(context.Background()) // not ctx: a member leaves after an interrupt
	cl, err := kgo.NewClient(append(opts, kgo.WithContext(life))...)
	if err != nil {
		abandon()
		return Usage("%w", err)
	}
	a.cl, a.abandon = cl, abandon
	if err := a.ping(ctx, cl); err != nil {
		a.close()
		if a.silent {
			return err
		}
		return unreachable(a.profile, err)
	}
	return nil
}

// versions keeps requests at forms that name topics: OffsetCommit and OffsetFetch 10
// know topic ids only. DescribeGroups 6 makes an error of a group that is not there yet, which
// would be counted against a broker where nothing is wrong.
func versions() *kversion.Versions {
	v := kversion.Stable()
	v.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 9)
	v.SetMaxKeyVersion(int16(kmsg.OffsetFetch), 9)
	v.SetMaxKeyVersion(int16(kmsg.DescribeGroups), 5)
	return v
}

// ping keeps the first address that answers: the client would spend its retries on those that do not.
func (a *App) ping(ctx context.Context, cl *kgo.Client) error {
	var last error
	for i, seed := range cl.SeedBrokers() {
		req := kmsg.NewPtrMetadataRequest() // ApiVersions would be answered without a login
		req.Topics = []kmsg.MetadataRequestTopic{}
		if _, last = seed.Request(ctx, req); last == nil && len(a.profile.Brokers) == 1 {
			return nil
		} else if last == nil {
			return cl.UpdateSeedBrokers(a.profile.Brokers[i])
		} else if errors.Is(last, kerr.SaslAuthenticationFailed) {
			break // the others have the same users
		}
	}
	return last
}

func withPort(b string) string {
	if strings.Contains(b, ":") {
		return b
	}
	return b + ":9092"
}

// millis is the client's time limit in the form that requests carry.
func (a *App) millis() int32 { return int32(min(a.timeout, time.Hour).Milliseconds()) }

// Coded turns a broker's error code and message into a status.
func Coded(name string, code int16, message *string) Status {
	s := Status{Name: name, Status: ok}
	if err := kerr.ErrorForCode(code); err != nil {
		s.Status = codeName(code)
		s.Message = kerr.TypedErrorForCode(code).Description
		if message != nil && *message != "" {
			s.Message = *message
		}
		if plain := plainer[code]; plain != "" && s.Message == kerr.TypedErrorForCode(code).Description {
			s.Message = plain
		}
		s.Message = cmp.Or(denied[code], s.Message)
	}
	return s
}

// plainer has words for errors that Kafka describes from the inside.
var plainer = map[int16]string{
	kerr.UnknownTopicOrPartition.Code:   "there is no such topic or partition",
	kerr.GroupIDNotFound.Code:           "there is no such group",
	kerr.NonEmptyGroup.Code:             "the group has members: its consumers must stop first",
	kerr.GroupSubscribedToTopic.Code:    "the group reads this topic: its consumers must stop first",
	kerr.OffsetOutOfRange.Code:          "the partition does not hold this offset",
	kerr.CoordinatorLoadInProgress.Code: "its coordinator has just started: try again in a moment",
}

// denied has words for missing rights, of which Kafka's messages say nothing or quote the whole request.
var denied = map[int16]string{
	kerr.TopicAuthorizationFailed.Code:           noRight("topic", "--topic"),
	kerr.GroupAuthorizationFailed.Code:           noRight("group", "--group"),
	kerr.ClusterAuthorizationFailed.Code:         noRight("cluster", "--cluster"),
	kerr.TransactionalIDAuthorizationFailed.Code: noRight("transactional id", "--transactional-id"),
}

func noRight(resource, flag string) string {
	return "you have no right to do this with the " + resource + "; an administrator grants it by " +
		"'millrace acl create " + flag + "'"
}

func codeName(code int16) string {
	if e := kerr.TypedErrorForCode(code); e != nil {
		return e.Message
	}
	return fmt.Sprintf("error %d", code)
}

// Refused is the error for an answer whose code is not 0, or nil.
func Refused(what string, code int16, message *string) error {
	s := Coded(what, code, message)
	if s.Status == ok {
		return nil
	}
	return Failed("%s: %s", what, s.words())
}

// sharded sends req to every broker that has to do with it.
func (a *App) sharded(ctx context.Context, req kmsg.Request) ([]kgo.ResponseShard, error) {
	cl, err := a.client(ctx)
	if err != nil {
		return nil, err
	}
	return cl.RequestSharded(ctx, req), nil
}

// Ask is cl.Request with the answer's type.
func Ask[Resp kmsg.Response](ctx context.Context, a *App, req kmsg.Request) (Resp, error) {
	var none Resp
	cl, err := a.client(ctx)
	if err != nil {
		return none, err
	}
	resp, err := cl.Request(ctx, req)
	if err != nil {
		name := kmsg.NameForKey(req.Key())
		if ctx.Err() != nil {
			return none, Failed("%s: no answer within %v", name, a.timeout)
		}
		if text := why(err); text == noSuchBroker {
			return none, Failed("%s", text)
		}
		return none, Failed("the broker does not answer %s: %s", name, why(err))
	}
	return resp.(Resp), nil
}

// Pairs reads name=value arguments.
func Pairs(args []string) ([][2]string, error) {
	var out [][2]string
	for _, arg := range args {
		k, v, found := strings.Cut(arg, "=")
		if !found || k == "" {
			return nil, Usage("%q: want name=value", arg)
		}
		out = append(out, [2]string{k, v})
	}
	return out, nil
}

// brokerFailed names the broker that gave no answer.
func brokerFailed(s kgo.ResponseShard) error {
	if s.Meta.NodeID < 0 { // one of --brokers
		return fmt.Errorf("the broker does not answer: %s", why(s.Err))
	}
	return fmt.Errorf("broker %d does not answer: %s", s.Meta.NodeID, why(s.Err))
}

// unanswered is what stands for the answer to the items of a request that came to no broker, or got none.
func unanswered(s kgo.ResponseShard) (code int16, message *string) {
	if refusal, is := errors.AsType[*kerr.Error](s.Err); is { // by the metadata: no leader, no such topic
		return refusal.Code, nil
	}
	return kerr.BrokerNotAvailable.Code, new(brokerFailed(s).Error())
}
