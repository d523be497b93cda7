package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/engine"
	"millrace/engine/admin"
	"millrace/internal/cli"
	"millrace/internal/kafkadir"
	"millrace/internal/vfs"
	"millrace/protocol"
	"millrace/raftmeta"
	"millrace/raftmeta/configdef"
	"millrace/raftmeta/hraft"
	"millrace/segment/journal"
	"millrace/segment/manifest"
	"millrace/segment/partdir"

	"github.com/spf13/cobra"
)

// importer is one run of `millrace import`.
type importer struct {
	from, to string
	metadata string
	node     int32 // negative: as the source
	force    bool
	recover  bool
	out      io.Writer

	src   *kafkadir.Source
	copy  *kafkadir.Copy
	notes []string
}

func importCommand() *cobra.Command {
	i := &importer{}
	cmd := &cobra.Command{
		Use:   "import DIR",
		Short: "Take over the data of a stopped Apache Kafka",
		Long: "Make a data directory from the log directory of a stopped Apache Kafka (one node, KRaft): topics\n" +
			"with their ids, partitions and configs, records with their offsets and timestamps, producers'\n" +
			"sequences, and what groups committed. The source is only read; every batch is checked on the way.\n" +
			"Start the broker on the new directory afterwards.",
		Example: "  millrace import /var/lib/kafka --data /var/lib/millrace",
	}
	f := cmd.Flags()
	f.StringVar(&i.to, "data", "data", "data directory to make: empty, or not there yet")
	f.Int32Var(&i.node, "node-id", 0, "node.id that the broker will have (default: Kafka's)")
	f.StringVar(&i.metadata, "metadata-dir", "", "Kafka's metadata.log.dir, if that is another than DIR")
	f.BoolVar(&i.force, "force", false, "go on where it says that records may be lost")
	f.BoolVar(&i.recover, "recover", false, "take an unclean source; of a last segment that is damaged, what is whole")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		i.from, i.out = args[0], cmd.OutOrStdout()
		if !f.Changed("node-id") {
			i.node = -1
		}
		if err := i.run(cmd.Context()); err != nil {
			return cli.Failed("%w", err)
		}
		return nil
	}
	return cmd
}

func (i *importer) run(context.Context) (err error) {
	unlock, err := i.locks()
	if err != nil {
		return err
	}
	defer unlock()
	defer func() {
		if err != nil {
			err = errors.Join(err, i.undo())
		}
	}()
	if i.src, err = kafkadir.Open(i.from, cmp.Or(i.metadata, i.from), i.recover); err != nil {
		return err
	}
	if i.src.Cluster == "" {
		return fmt.Errorf("%s/meta.properties has no cluster.id", i.from)
	}
	if err := i.doubt(i.src.Doubts); err != nil {
		return err
	}
	if i.node < 0 {
		id, err := strconv.ParseUint(i.src.Node, 10, 31)
		if i.node = int32(id); err != nil {
			i.node = 1
		}
	}
	i.copy = &kafkadir.Copy{To: i.to, Recover: i.recover, Now: time.Now().UnixMilli(), Files: vfs.OS()}
	if err := i.copy.Run(i.src); err != nil {
		return err
	}
	if err := i.doubt(i.copy.Doubts); err != nil {
		return err
	}
	var directory, storage [16]byte
	_, _ = rand.Read(directory[:]) // never fails, says its documentation
	_, _ = rand.Read(storage[:])
	if err := i.copy.Found(storage); err != nil {
		return err
	}
	if err := i.agree(); err != nil {
		return err
	}
	text := engine.MetaProperties(i.src.Cluster, i.node, directory, storage)
	if err := vfs.OS().WriteFile(filepath.Join(i.to, "meta.properties"), text); err != nil {
		return err
	}
	i.report()
	return nil
}

// doubt refuses to go on where records may be lost, unless it is forced to.
func (i *importer) doubt(doubts []string) error {
	if len(doubts) > 0 && !i.force {
		return fmt.Errorf("%s.\nIf that is known and wanted, add --force", strings.Join(doubts, ";\n"))
	}
	i.notes = append(i.notes, doubts...)
	return nil
}

// locks keeps Kafka off the source and brokers off the target, which must be empty.
func (i *importer) locks() (unlock func(), err error) {
	if err := i.mustBeEmpty(); err != nil { // no lock is made in what is somebody else's
		return nil, err
	}
	if _, err := os.Stat(i.from); err != nil {
		return nil, err
	}
	if err := vfs.OS().MkdirAll(i.to); err != nil {
		return nil, err
	}
	mine, err := vfs.OS().Lock(filepath.Join(i.to, "lock"))
	if err != nil {
		return nil, err
	}
	busy, err := kafkadir.InUse(i.from)
	if err == nil && busy {
		err = fmt.Errorf("%s is in use: stop Kafka first", i.from)
	}
	if err = cmp.Or(err, i.mustBeEmpty()); err != nil { // another import may have ended meanwhile
		return nil, errors.Join(err, mine())
	}
	return func() { _ = mine() }, nil
}

// mustBeEmpty passes over the lock of an earlier try, and what a mount point has.
func (i *importer) mustBeEmpty() error {
	entries, err := os.ReadDir(i.to)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	other := func(e fs.DirEntry) bool { return e.Name() != "lock" && e.Name() != "lost+found" }
	if slices.ContainsFunc(entries, other) {
		return fmt.Errorf("%s is not empty: import makes a data directory of its own", i.to)
	}
	return nil
}

// undo removes the folders that an import makes, so that it can be tried again.
func (i *importer) undo() (err error) {
	for _, dir := range []string{partdir.Root(i.to), journal.Dir(i.to), manifest.Dir(i.to), engine.QuorumDir(i.to)} {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// agree founds the cluster with the source's id and topics.
func (i *importer) agree() error {
	q, err := hraft.Open(hraft.Options{
		Dir: engine.QuorumDir(i.to), Node: protocol.NodeID(i.node),
		Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return err
	}
	commands := []raftmeta.Command{
		raftmeta.InitCluster{ClusterID: i.src.Cluster, Features: admin.Features()},
		raftmeta.RegisterBroker{ID: i.node},
	}
	for n := range i.src.Topics {
		commands = append(commands, raftmeta.CreateTopics{Topics: []raftmeta.NewTopic{i.topic(&i.src.Topics[n])}})
	}
	commands = append(commands, i.configs()...)
	// New batches must have a later leader epoch than the old ones, and new producers
	// other ids.
	for range i.copy.Epoch + 1 {
		start := raftmeta.RegisterBroker{ID: i.node, NewEpochs: true}
		_, _ = rand.Read(start.Incarnation[:]) // else it is the same start, told twice
		commands = append(commands, start)
	}
	const block = 1 << 30
	for left := max(i.copy.NextPID, i.src.NextPID); left > 0; left -= block {
		commands = append(commands, raftmeta.AllocateProducerIDs{Count: int32(min(left, block))})
	}
	for _, c := range commands {
		done := make(chan error, 1)
		q.Propose(c, func(o raftmeta.Outcome, err error) {
			for _, item := range o.Items {
				if err == nil && item.Code != protocol.None {
					err = fmt.Errorf("%w: %s", item.Code, item.Message)
				}
			}
			done <- err
		})
		if err := <-done; err != nil {
			return errors.Join(fmt.Errorf("%T: %w", c, err), q.Close())
		}
	}
	return q.Close()
}

// topic is a topic as it is created here. A config that this program does not take is told.
func (i *importer) topic(t *kafkadir.Topic) raftmeta.NewTopic {
	out := raftmeta.NewTopic{ID: t.ID, Name: t.Name}
	for range t.Partitions {
		out.Replicas = append(out.Replicas, []protocol.NodeID{i.node})
	}
	configs := i.src.Configs[kafkadir.Resource{Type: kafkadir.TopicResource, Name: t.Name}]
	if i.src.Configs == nil && raftmeta.InternalTopic(t.Name) { // else groups would forget their offsets in 7 days
		configs = map[string]string{"cleanup.policy": "compact"}
	}
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		value := configs[name]
		list, item := configdef.NewResolver(0, nil).PlanTopic(raftmeta.Empty(),
			[]configdef.Wanted{{Name: name, Value: &value}})
		if item.Code != protocol.None || len(list) == 0 {
			i.notes = append(i.notes, fmt.Sprintf("topic %s: %s=%s is not taken over: %s", t.Name, name,
				value, item.Message))
			continue
		}
		out.Configs = append(out.Configs, list...)
	}
	return out
}

// configs are those of all that is no topic. Topics inherit their retention from the broker's.
func (i *importer) configs() (commands []raftmeta.Command) {
	img, _ := raftmeta.Suppose(raftmeta.Empty(), raftmeta.RegisterBroker{ID: i.node})
	resolver := configdef.NewResolver(i.node, nil)
	for _, from := range slices.SortedFunc(maps.Keys(i.src.Configs), func(a, b kafkadir.Resource) int {
		return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name))
	}) {
		to, configs := raftmeta.Resource{Type: raftmeta.ResourceType(from.Type), Name: from.Name}, i.src.Configs[from]
		switch own := to.Type == raftmeta.ResourceBroker && from.Name != ""; {
		case to.Type == raftmeta.ResourceTopic, own && from.Name != i.src.Node:
			continue
		case own:
			to.Name = fmt.Sprint(i.node)
		}
		if to.Type == raftmeta.ResourceBroker {
			img = withConfigs(img, to, configs)
		}
		for _, name := range slices.Sorted(maps.Keys(configs)) {
			value := configs[name]
			if name == raftmeta.MinInSync && value == "1" {
				continue // Kafka stores it unasked, and here it would override the file
			}
			set := configdef.Alter{Wanted: configdef.Wanted{Name: name, Value: &value}}
			edits, item := resolver.PlanAlter(img, to, []configdef.Alter{set})
			if ofHost.MatchString(name) || !configdef.MayShow(to.Type, name) || item.Code != protocol.None {
				i.notes = append(i.notes, fmt.Sprintf("%s of %s is not taken over", // its value may be a secret
					name, cmp.Or(from.Name, "all brokers")))
				continue
			}
			commands = append(commands, raftmeta.SetConfigs{Resources: []raftmeta.ResourceEdits{edits}})
		}
	}
	return commands
}

// withConfigs supposes that a broker has them already, so that each is judged by its value alone: Kafka got there in
// steps, and beside a file that is not known here.
func withConfigs(img *raftmeta.Image, of raftmeta.Resource, configs map[string]string) *raftmeta.Image {
	edits := raftmeta.ResourceEdits{Resource: of}
	for name, value := range configs {
		edits.Edits = append(edits.Edits, raftmeta.ConfigEdit{Op: raftmeta.OpSet, Name: name, Value: value})
	}
	img, _ = raftmeta.Suppose(img, raftmeta.SetConfigs{Resources: []raftmeta.ResourceEdits{edits}})
	return img
}

// ofHost are configs that name Kafka's listeners, certificates or logins.
var ofHost = regexp.MustCompile(`listener|ssl\.|sasl\.`)

func (i *importer) report() {
	partitions := 0
	for _, t := range i.src.Topics {
		partitions += len(t.Partitions)
	}
	fmt.Fprintf(i.out, "%d topics, %d partitions, %d batches, %d bytes from %s are in %s\n", len(i.src.Topics),
		partitions, i.copy.Batches, i.copy.Bytes, i.from, i.to)
	for _, n := range slices.Concat(i.src.Notes, i.notes) {
		fmt.Fprintln(i.out, "note:", n)
	}
	for _, c := range i.copy.Cut {
		fmt.Fprintln(i.out, "note: left behind:", c)
	}
	fmt.Fprintf(i.out, "Start with Kafka's settings, or topics without a retention of their own lose what is older "+
		"than 7 days:\n  millrace serve --config server.properties --data %s --node-id %d\n", i.to, i.node)
}
