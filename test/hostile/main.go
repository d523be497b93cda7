// Command hostile attacks a broker with TLS, SASL and ACLs, whose limits are at their defaults, while honest clients
// use it: their p99 may double, the broker may grow by 256 MiB, and no newcomer may fail to log in.
//
// Attackers stand for other machines: they have addresses of their own in 127/8, and run on one processor, where
// they give way to all others. Attack and peace take turns, so that both have the same noise. No processor sleeps
// meanwhile: a busy hypervisor takes milliseconds to wake one, which would be all that is measured.
//
// Not its job: what is answered to whom (test/broker, test/compat).
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"millrace/bench/process"
	"millrace/bench/workspace"
	"millrace/internal/sched"
	"millrace/loadgen/result"
	"millrace/test/pki"
)

var (
	only   = flag.String("only", "", "attacks, with commas between")
	engine = flag.String("io", "auto", "the broker's engine")
	span   = flag.Duration("duration", 4*time.Second, "of an attack, and of the peace before it")
	rounds = flag.Int("n", 5, "of each attack; medians count")
	awake  = flag.Bool("awake", false, "keep a processor from sleeping")
	victim = flag.String("victim", "", "be the attacker of this address")
)

const (
	slowerMost = 2
	growthMost = 256 << 20
)

func main() {
	flag.Parse()
	workspace.Main(func(ctx context.Context) error {
		for *awake && ctx.Err() == nil {
			sched.Yield()
		}
		chosen := slices.DeleteFunc(attacks, func(a attack) bool {
			return *only != "" && !slices.Contains(strings.Split(*only, ","), a.name)
		})
		if len(chosen) == 0 {
			return fmt.Errorf("there is no attack %q", *only)
		}
		if *victim != "" {
			chosen[0].run(ctx)
			fmt.Println(blows.Load())
			return nil
		}
		w, err := workspace.New()
		if err != nil {
			return err
		}
		defer w.Remove()
		for _, cpu := range processors() {
			keeper := lowly(ctx, cpu, "-awake")
			if err := keeper.Start(); err != nil {
				return err
			}
			defer func() { _, _ = keeper.Process.Kill(), keeper.Wait() }()
		}
		fmt.Println("| attack | tries | % stolen | p99 ms in peace | under attack | ratio | MiB more | logins | " +
			"slowest, ms |\n|---|---|---|---|---|---|---|---|---|")
		for _, a := range chosen {
			if failed := endure(ctx, w, a); failed != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", a.name, failed))
			}
		}
		return err
	})
}

func serve(ctx context.Context, w *workspace.Workspace, name string) (*process.Broker, error) {
	b, err := process.Serve(ctx, w.Millrace(), filepath.Join(w.Work, name), "", time.Minute, "--io", *engine,
		"--listen", "SASL_SSL://127.0.0.1:0", "--bootstrap-user", user,
		"--bootstrap-password-file", pki.Write(w.Work, "password", []byte(password)),
		"--set", "ssl.keystore.location="+pki.Write(w.Work, "broker.pem", pki.NewCA("ca").Issue("broker").PEM()),
		"--set", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", "--set", "super.users=User:"+user,
		"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	if err != nil {
		return b, fmt.Errorf("%w: %s", err, b.LastWords())
	}
	c, err := login(b.Addr, honest, password)
	if err != nil {
		return b, err
	}
	defer c.Close()
	_, err = c.Ask(&kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: honestTopic, NumPartitions: 1, ReplicationFactor: 1},
		{Topic: inspectedTopic, NumPartitions: 1, ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}}},
	}})
	return b, err
}

func endure(ctx context.Context, w *workspace.Workspace, a attack) error {
	b, err := serve(ctx, w, a.name)
	defer b.Kill()
	if err != nil {
		return err
	}
	before, wanted := memory(b, "VmRSS"), *rounds
	if a.lawful { // its requests would still be served in the next peace
		wanted = 1
	}
	var all []round
	var logins []time.Duration
	tries, stolen := 0, 0.0
	for range wanted {
		r, err := play(ctx, a, b.Addr)
		if err != nil {
			return fmt.Errorf("%w\n%s", err, b.LastWords())
		}
		all, tries, logins = append(all, r), tries+r.tries, append(logins, r.war.logins...)
		stolen += r.stolen / float64(wanted)
	}
	peace, war := median(all, func(r round) seen { return r.peace }), median(all, func(r round) seen { return r.war })
	slower, grown := war/peace, memory(b, "VmHWM")-before
	fmt.Printf("| %s | %d | %.1f | %.2f | %.2f | %.2f | %d | %d | %d |\n", a.what, tries, 100*stolen,
		peace, war, slower, grown>>20, len(logins), slices.Max(logins).Milliseconds())
	switch code, _ := b.Stop(time.Minute); {
	case code != 0:
		return fmt.Errorf("the broker ends with %d: %s", code, b.LastWords())
	case tries == 0:
		return errors.New("the attack did not get through")
	case grown > growthMost:
		return errors.New("the broker has grown too much")
	case slower > slowerMost && !a.lawful:
		return errors.New("honest clients are slowed too much")
	}
	return nil
}

// round is a time of peace, and one under attack.
type round struct {
	peace, war seen
	tries      int
	stolen     float64 // share of the processors' time
}

func play(ctx context.Context, a attack, addr string) (r round, err error) {
	time.Sleep(time.Second) // what an attack has left is cleared away
	began := time.Now()
	from, errFrom := result.ReadMachine()
	calm, cancel := context.WithTimeout(ctx, *span)
	defer cancel()
	err = errors.Join(r.peace.use(calm, addr), beside(ctx, a, addr, &r.war, &r.tries))
	to, errTo := result.ReadMachine()
	r.stolen = (to.Steal - from.Steal) / time.Since(began).Seconds() / float64(to.Cores)
	return r, errors.Join(err, errFrom, errTo)
}

// median is that of the rounds' p99, in milliseconds.
func median(rounds []round, of func(round) seen) float64 {
	var all []time.Duration
	for _, r := range rounds {
		all = append(all, of(r).p99)
	}
	slices.Sort(all)
	return all[len(all)/2].Seconds() * 1000
}

// beside uses the broker while an attacker runs. That says a line when it is at full strength, and its count at last.
func beside(ctx context.Context, a attack, addr string, s *seen, tries *int) error {
	cmd := lowly(ctx, processors()[0], "-victim", addr, "-only", a.name, "-duration", span.String())
	out, err := cmd.StdoutPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		return err
	}
	said := bufio.NewReader(out)
	_, _ = said.ReadString('\n')
	during, over := context.WithCancel(ctx)
	used := make(chan error)
	go func() { used <- s.use(during, addr) }()
	n := 0
	_, err = fmt.Fscan(said, &n)
	*tries += n
	over()
	return errors.Join(err, <-used, cmd.Wait())
}

// lowly is this program on one processor, where it gives way to all others.
func lowly(ctx context.Context, cpu int, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "taskset",
		append([]string{"-c", strconv.Itoa(cpu), "chrt", "--idle", "0", os.Args[0]}, args...)...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

func processors() (all []int) {
	var allowed unix.CPUSet
	_ = unix.SchedGetaffinity(0, &allowed)
	for cpu := 0; len(all) < allowed.Count(); cpu++ {
		if allowed.IsSet(cpu) {
			all = append(all, cpu)
		}
	}
	return all
}

// memory is a line of /proc/PID/status, in bytes.
func memory(b *process.Broker, name string) int64 {
	kib, _ := b.Status(name) // a broker that is gone fails its clients
	return kib << 10
}
