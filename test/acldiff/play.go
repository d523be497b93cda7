package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/protocol"
	"millrace/test/diff/script"
	"millrace/test/wire"
)

const patience = time.Minute

// player sends the requests of one grant to one broker.
type player struct {
	root, alice *wire.Conn
	scope       *script.Scope
}

// answer is what a step was told in one version.
type answer struct {
	Step    string
	Version int16
	Text    string
}

// play has the super user at one address, and alice at the other.
func play(plain, sasl string, n int, g grant, scene *script.Scene) (answers []answer, err error) {
	p := &player{scope: script.NewScope("acl", n)}
	if p.root, err = wire.Dial(plain, patience); err != nil {
		return nil, err
	}
	defer p.root.Close()
	if p.alice, err = wire.Dial(sasl, patience); err != nil {
		return nil, err
	}
	defer p.alice.Close()
	_, err = p.alice.Ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	if err == nil {
		_, err = p.alice.Ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00secret")})
	}
	if err = errors.Join(err, p.grant(g)); err != nil {
		return nil, err
	}
	for _, step := range scene.Steps {
		versions := protocol.VersionsOf(step.API)
		if !strings.Contains(step.Text, " v$v") {
			versions.Min = versions.Max
		}
		for v := versions.Max; v >= versions.Min; v-- {
			p.scope.Set("v", int64(v))
			text, err := p.step(step)
			if err != nil {
				return nil, fmt.Errorf("%s: %s (%d): %w", g.name, step.Text, v, err)
			}
			if step.Conn != "setup" {
				answers = append(answers, answer{step.Text, v, text})
			}
		}
	}
	return answers, nil
}

// grant replaces all ACLs, and waits until the broker has heard of that.
func (p *player) grant(g grant) error {
	create := &kmsg.CreateACLsRequest{Version: 3}
	for _, b := range g.acls {
		create.Creations = append(create.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(b.Type), ResourceName: strings.ReplaceAll(b.Name, "@", p.scope.Prefix),
			ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind), Principal: b.Principal, Host: b.Host,
			Operation: kmsg.ACLOperation(b.Operation), PermissionType: kmsg.ACLPermissionType(b.Permission),
		})
	}
	return errors.Join(p.change(0, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{
		{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}}}), p.change(len(g.acls), create))
}

func (p *player) change(left int, req kmsg.Request) error {
	if _, err := p.root.Ask(req); err != nil {
		return err
	}
	list := &kmsg.DescribeACLsRequest{Version: 3,
		ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		resp, err := p.root.Ask(list)
		if err != nil || strings.Count(p.scope.Show(resp), "Principal=") == left {
			return err
		}
	}
	return fmt.Errorf("acldiff: there are never %d ACLs", left)
}

// passing are states that asking again ends.
var passing = regexp.MustCompile(`COORDINATOR_NOT_AV|COORDINATOR_LOAD|NOT_COORDINATOR|NOT_LEADER|CONCURRENT_TR`)

func (p *player) step(s *script.Step) (string, error) {
	c := p.alice
	if s.Conn == "root" || s.Conn == "setup" {
		c = p.root
	}
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		req, err := p.scope.Request(s)
		if err != nil {
			return "", err
		}
		resp, err := c.Ask(req)
		if err != nil {
			return "", err
		}
		p.scope.Keep(resp, s.As)
		text := outline(resp, p.scope.Prefix, s.Conn == "verdict")
		whole := text
		if c == p.root {
			whole = p.scope.Show(resp)
		}
		if !passing.MatchString(whole) && strings.Contains(whole, s.Until) &&
			!slices.ContainsFunc(s.While, func(w string) bool { return strings.Contains(whole, w) }) {
			return text, nil
		}
		if time.Now().After(end) {
			return "", fmt.Errorf("acldiff: still %s", whole)
		}
	}
}
