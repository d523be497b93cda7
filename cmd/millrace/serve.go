package main

import (
	"io"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"time"

	"millrace/internal/cli"
	"millrace/internal/console"

	"github.com/spf13/cobra"
)

// serveFlags are the flags of serve as given; those that name a setting become one.
type serveFlags struct {
	nodeID     int32
	data       string
	listen     []string
	advertise  []string
	admin      string
	peers      string
	peerListen string
	cores      int
	io         string
	durability string
	config     string
	set        []string
	logFormat  string
	logLevel   string
	pprof      bool
	grace      time.Duration

	firstUser, firstPassword string
}

const defaultGrace = 30 * time.Second

func serveCommand() *cobra.Command {
	f := new(serveFlags)
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run the broker",
		Long: "Run the broker. Settings come from flags, then --set, then KAFKA_... environment variables, then\n" +
			"--config, then defaults: the first that names one wins. Names are those of Kafka's server\n" +
			"properties; docs/OPERATIONS.md lists the ones that are this program's own.",
		Example: "  millrace serve\n" +
			"  millrace serve --data /var/lib/millrace --set num.partitions=3\n" +
			"  millrace serve --node-id 1 --peers a:9095,b:9095,c:9095 --config server.properties\n" +
			"  millrace serve --listen INSIDE://0.0.0.0:9092 --listen OUTSIDE://0.0.0.0:19092 \\\n" +
			"      --advertise INSIDE://broker:9092 --advertise OUTSIDE://localhost:19092 --set allow.insecure=true",
	}
	f.declare(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		began := time.Now()
		signals := wishes() // first of all: what comes from now on is a clean end
		defer signal.Stop(signals)
		lines := new(console.Lines)
		out := newOutlet(io.MultiWriter(lines, cmd.ErrOrStderr()))
		defer out.flush(time.Second)
		log, level, err := f.logger(out)
		if err != nil {
			return err
		}
		s, named, err := f.settings(cmd.Flags().Changed, os.Environ())
		if err != nil {
			return err
		}
		o, err := s.options()
		if err != nil {
			return err
		}
		o.warn(log, named)
		o.engine.Log, o.engine.LogLevel, o.web.log = log, level, lines
		o.engine.Version = cli.Version()
		flush, err := s.audit(o)
		if err != nil {
			return err
		}
		defer flush()
		r := &runner{options: o, flags: f, out: cmd.OutOrStdout(), log: log, began: began}
		return r.run(signals)
	}
	return cmd
}

func (f *serveFlags) declare(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.Int32Var(&f.nodeID, "node-id", 1, "node.id")
	fl.StringVar(&f.data, "data", "data", "data directory, or several with commas between (log.dirs)")
	fl.StringArrayVar(&f.listen, "listen", []string{defaultBind},
		"HOST:PORT or NAME://HOST:PORT (listeners; repeatable)")
	fl.StringArrayVar(&f.advertise, "advertise", nil,
		"what clients are told, HOST:PORT or NAME://HOST:PORT (advertised.listeners;\n"+
			"repeatable; default: the address that the client came to)")
	fl.StringVar(&f.admin, "admin", defaultAdmin, "HOST:PORT of the admin HTTP server, or none")
	fl.StringVar(&f.peers, "peers", "", "found or join a cluster: its peer ports, [ID@]HOST:PORT with commas between")
	fl.StringVar(&f.peerListen, "peer-listen", "", "HOST:PORT of this broker's peer port (default: its own of --peers)")
	fl.IntVar(&f.cores, "cores", defaultCores(), "threads that serve")
	fl.StringVar(&f.io, "io", "auto", "auto, uring or epoll")
	fl.StringVar(&f.durability, "durability", "fsync",
		"what an acknowledgement promises: fsync survives a power loss, write a kill")
	fl.StringVar(&f.config, "config", "", "file of server properties")
	fl.StringArrayVar(&f.set, "set", nil, "name=value of a server property (repeatable)")
	fl.StringVar(&f.firstUser, "bootstrap-user", "", "name of the first SASL user, stored once in a cluster's life")
	fl.StringVar(&f.firstPassword, "bootstrap-password-file", "", "file with that user's password (mode 600)")
	fl.StringVar(&f.logFormat, "log-format", "text", "text or json")
	fl.StringVar(&f.logLevel, "log-level", "info", "debug, info, warn or error")
	fl.BoolVar(&f.pprof, "pprof", false, "serve /debug/pprof on the admin address")
	fl.DurationVar(&f.grace, "stop-timeout", defaultGrace, "how long a clean stop may take")
	for flag, values := range map[string][]string{
		"io": {"auto", "uring", "epoll"}, "durability": {"fsync", "write"},
		"log-format": {"text", "json"}, "log-level": {"debug", "info", "warn", "error"},
	} {
		_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
	}
}

// settings lays the sources over each other, the weakest first, and checks the names.
func (f *serveFlags) settings(changed func(string) bool, environ []string) (settings, remarks, error) {
	s, said := make(settings), remarks{}
	if f.config != "" {
		values, err := readProperties(f.config)
		if err != nil {
			return nil, said, err
		}
		s.add(values, f.config)
	}
	said.aside = s.addEnv(environ)
	values, err := assignments(f.set)
	if err != nil {
		return nil, said, err
	}
	s.add(values, "--set")
	for flag, v := range f.flagged() {
		if changed(flag) {
			s[v.name] = setting{v.value, "--" + flag}
		}
	}
	said.idle, err = s.checkNames()
	return s, said, err
}

type named struct{ name, value string }

func (f *serveFlags) flagged() map[string]named {
	return map[string]named{
		"node-id":     {"node.id", strconv.Itoa(int(f.nodeID))},
		"data":        {"log.dirs", f.data},
		"listen":      {setListeners, strings.Join(f.listen, ",")},
		"advertise":   {setAdvertise, strings.Join(f.advertise, ",")},
		"admin":       {setAdmin, f.admin},
		"peers":       {setPeers, f.peers},
		"peer-listen": {setPeerBind, f.peerListen},
		"cores":       {setCores, strconv.Itoa(f.cores)},
		"io":          {setIO, f.io},
		"durability":  {setDurability, f.durability},

		"bootstrap-user":          {setFirstUser, f.firstUser},
		"bootstrap-password-file": {setFirstPassword, f.firstPassword},
	}
}
