package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"millrace/bench/kafka"
	"millrace/bench/process"
	"millrace/raftmeta/configdef"
	"millrace/test/diff/script"
)

//go:embed requests.txt
var requests string

// live is the half that asks brokers.
type live struct{ bin, run, keep string }

// transcript is a broker's answers by grant.
type transcript map[string][]answer

// settings are those of both brokers.
func settings() (plain, sasl string, all map[string]string) {
	plain, sasl = freeAddress(), freeAddress()
	listeners := "PLAINTEXT://" + plain + ",SASL_PLAINTEXT://" + sasl
	return plain, sasl, map[string]string{
		"listeners": listeners, "advertised.listeners": listeners, "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain." +
			`PlainLoginModule required user_alice="secret";`,
		"authorizer.class.name": configdef.StandardAuthorizer, "super.users": "User:ANONYMOUS",
		"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
		"share.coordinator.state.topic.num.partitions": "2", "group.initial.rebalance.delay.ms": "0",
		"group.consumer.assignment.interval.ms": "0", "group.share.assignment.interval.ms": "0",
		"group.streams.assignment.interval.ms": "0", "group.streams.initial.rebalance.delay.ms": "0",
	}
}

func freeAddress() string { return fmt.Sprint("127.0.0.1:", process.FreePort()) }

func (l *live) ofKafka(ctx context.Context, jars *kafka.Jars, dir string) (t transcript, err error) {
	if kept, err := os.ReadFile(l.keep); err == nil {
		return t, json.Unmarshal(kept, &t)
	}
	plain, sasl, all := settings()
	controller := freeAddress()
	all["listeners"] += ",CONTROLLER://" + controller
	all["controller.quorum.voters"] = "1@" + controller
	all["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"
	b, err := jars.Launch(ctx, kafka.Options{Dir: dir, Wipe: true, Extra: all})
	if err != nil {
		return nil, err
	}
	defer b.Kill()
	for _, addr := range []string{plain, sasl} {
		if err := kafka.WaitPort(ctx, addr, b.Done(), 5*patience); err != nil {
			return nil, fmt.Errorf("%w\n%s", err, b.Log())
		}
	}
	if t, err = l.playAll(ctx, plain, sasl); err != nil || l.keep == "" {
		return t, err
	}
	kept, err := json.Marshal(t)
	return t, errors.Join(err, os.WriteFile(l.keep, kept, 0o644))
}

func (l *live) ofMillrace(ctx context.Context, dir string) (transcript, error) {
	plain, sasl, all := settings()
	args := []string{"--listen", all["listeners"], "--cores", "2", "--set", "allow.insecure=true"}
	delete(all, "listeners")
	for name, value := range all {
		args = append(args, "--set", name+"="+value)
	}
	b, err := process.Serve(ctx, l.bin, dir, "", patience, args...)
	defer b.Kill()
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, b.Log())
	}
	return l.playAll(ctx, plain, sasl)
}

// playAll plays the first scene under every grant, and the others once.
func (l *live) playAll(ctx context.Context, plain, sasl string) (transcript, error) {
	file, err := script.Parse("requests.txt", requests)
	chosen, bad := regexp.Compile(l.run)
	if err = errors.Join(err, bad); err != nil {
		return nil, err
	}
	t := transcript{}
	for i, scene := range file.All {
		under := []grant{{name: scene.Name}}
		if i == 0 {
			under = grants()
		}
		for _, g := range under {
			if err == nil && ctx.Err() == nil && chosen.MatchString(g.name) {
				t[g.name], err = play(plain, sasl, len(t), g, scene)
			}
		}
	}
	return t, errors.Join(err, ctx.Err())
}

func (l *live) answers(ctx context.Context, jars *kafka.Jars, dir string) error {
	theirs, err := l.ofKafka(ctx, jars, filepath.Join(dir, "kafka"))
	if err != nil {
		return fmt.Errorf("asking Kafka: %w", err)
	}
	ours, err := l.ofMillrace(ctx, filepath.Join(dir, "millrace"))
	if err != nil {
		return fmt.Errorf("asking Millrace: %w", err)
	}
	var all, refusals, differences int
	told, explained := map[string]bool{}, map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(ours)) {
		if len(theirs[name]) != len(ours[name]) {
			return fmt.Errorf("acldiff: %s has the answers to other requests", l.keep)
		}
		for i, a := range ours[name] {
			kafka := theirs[name][i].Text
			if all++; denial.MatchString(kafka) {
				refusals++
			}
			if kafka == a.Text {
				continue
			}
			if why := explain(a.Step, kafka, a.Text); why != "" {
				explained[why]++
			} else if differences++; !told[a.Step] {
				told[a.Step] = true
				fmt.Printf("%s, version %d: %s\n  Kafka:    %s\n  Millrace: %s\n",
					name, a.Version, a.Step, kafka, a.Text)
			}
		}
	}
	fmt.Printf("answers: %d grants, %d answers, %d of them with refusals, explained %v, %d other differences\n",
		len(ours), all, refusals, explained, differences)
	if differences > 0 {
		return errors.New("acldiff: answers differ")
	}
	return nil
}
