package apply

import (
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// accessSettings are the settings of buckets and of the cluster that decide who gets data.
var accessSettings = []string{
	"owner", "policy", "acl", "block-public-access", "ownership", "cors", "website", "website-snapshot", "notifications", "pause-keys-after",
}

func (l line) decidesAccess() bool {
	if l.Kind == "bucket" || l.Kind == "cluster" {
		return slices.Contains(accessSettings, l.setting)
	}
	return l.Kind != "limit"
}

// onlyRestricts reports whether a change cannot give access. It is made even if its line is old.
func (c Change) onlyRestricts() bool {
	switch c.Setting {
	case "disabled", "block-public-access":
		return c.New == "true"
	case "acl":
		return c.New == "private"
	}
	return c.Setting == "expires" && c.Old == "never"
}

// Plan compares the cluster with s and with what its source has declared before, and changes nothing. c needs the role admin.
func (s *Setup) Plan(ctx context.Context, c *client.Client) (*Plan, error) {
	if err := s.checkWebhooksExist(ctx, c); err != nil {
		return nil, err
	}
	declared, _ := s.declare(c.Cluster(), func(line) bool { return false })
	if len(declared.values) == 0 && s.Source == (Source{}) {
		p := &Plan{}
		return p, s.compare(ctx, p, c)
	}
	p, m, err := s.compareAndRecall(ctx, c)
	if err != nil || m == nil {
		return p, err
	}
	old, err := s.findOldLines(ctx, c, m, declared, p.Changes())
	if err != nil {
		return nil, err
	}
	withheld, held := &Plan{}, map[line]bool{}
	for _, change := range p.Changes() {
		if l := declared.lineOf(change); old[l] != "" && !change.onlyRestricts() {
			held[l], change.Refused = true, old[l]+withheldAdvice
			withheld.add(nil, change)
		}
	}
	if len(held) > 0 {
		_, rest := s.declare(c.Cluster(), func(l line) bool { return held[l] })
		p, withheld.withholds = withheld, true
		if err := rest.compare(ctx, p, c); err != nil {
			return nil, err
		}
	}
	p.memory, p.declared, p.old = m, declared, old
	if err := s.planFirstKey(ctx, p, c); err != nil {
		return nil, err
	}
	if err := p.planReturns(ctx, c); err != nil {
		return nil, err
	}
	return p, p.planRemovals(ctx, c)
}

const withheldAdvice = "; correct the setup, or run `ashlar apply FILE --overwrite` to make this change on purpose"

// compareAndRecall returns all differences, and the memory that belongs to them. That is nil if the caller is no operator.
func (s *Setup) compareAndRecall(ctx context.Context, c *client.Client) (p *Plan, m *Memory, err error) {
	m, err = s.recall(ctx, c)
	if protocol.KindOf(err) == protocol.Unauthorized {
		p = &Plan{Warnings: []string{"only for an operator does the cluster remember a setup file, so this run applies every line, and ends nothing"}}
		return p, nil, s.compare(ctx, p, c)
	}
	for try := 1; err == nil; try++ {
		p = &Plan{}
		if err = s.compare(ctx, p, c); err != nil || !m.isFirstStart() || len(p.steps) == 0 || try == maxTries {
			break
		}
		// What another machine has created meanwhile would look like an old entry.
		before := m
		if m, err = s.recall(ctx, c); err == nil && m.latest.equal(before.latest) {
			break
		}
	}
	return p, m, err
}

// findOldLines returns the lines that are not new, each with the reason. changes are all differences from the cluster.
func (s *Setup) findOldLines(ctx context.Context, c *client.Client, m *Memory, d declaration, changes []Change) (map[line]string, error) {
	old := map[line]string{}
	if m.source.Overwrites {
		return old, nil
	}
	missing := map[Entry]bool{}
	for _, change := range changes {
		if l := d.lineOf(change); l.setting == exists {
			missing[l.Entry] = true
			if isRefused(change) || l.Kind == "key" || l.Kind == "bucket" && !d.opens(l.Entry) {
				continue
			}
			isDeleted, err := m.wasDeleted(ctx, c, l.Entry)
			if err != nil {
				return nil, err
			}
			if isDeleted {
				old[l] = "it was deleted"
			}
		}
	}
	for l, value := range d.values {
		switch {
		case missing[l.Entry]:
		case m.repeats(l, value):
			old[l] = "the setup has declared this before, and the cluster may have been changed on purpose since"
		case m.mayBeOld(l.Entry) && l.decidesAccess():
			old[l] = "this is the first start that remembers the setup, and the cluster may have been changed on purpose before"
		}
	}
	return old, nil
}

// opens reports whether a bucket would give access of its own. Any other one is created again, as by --buckets.
func (d declaration) opens(bucket Entry) bool {
	policy, acl := d.values[line{bucket, "policy"}], d.values[line{bucket, "acl"}]
	return policy != "" && policy != digest(none) || acl != "" && acl != digest("private")
}

// wasDeleted reports whether an entry that the cluster lacks has existed. Only the audit log knows that for an identity
// that is not remembered.
func (m *Memory) wasDeleted(ctx context.Context, c *client.Client, e Entry) (bool, error) {
	if !m.mayBeOld(e) || findKind(e) == nil {
		return m.WasDeclared(e), nil
	}
	filter := client.AuditFilter{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_IDENTITY_DELETED}, Summaries: true}
	for row, err := range c.Audit(ctx, filter) {
		if err != nil {
			return false, err
		}
		if x := row.GetIdentity(); x.GetKind() == findKind(e).Kind && x.GetOwner() == e.Owner && strings.EqualFold(x.GetName(), e.Name) {
			return true, nil
		}
	}
	return false, nil
}
