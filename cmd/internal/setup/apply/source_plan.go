package apply

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/setup/identitysetting"
	"github.com/ashlar/ashlar/internal/text"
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

// webhookReach matches the URL and the buckets in the text of showWebhook.
var webhookReach = regexp.MustCompile(`^\S+ \(path \w+\)( buckets=\S+)?`)

// mayRestoreParts reports whether a new value can give access through a part that it shares with the former one.
func (l line) mayRestoreParts(c Change) bool {
	if f := findField(l); f != nil {
		return f.Shape == identitysetting.List || f.Shape == identitysetting.Document
	}
	if l.Kind == "webhook" {
		return webhookReach.FindString(c.Old) != webhookReach.FindString(c.New)
	}
	return slices.Contains([]string{"allow", "policy", "cors", "notifications"}, l.setting)
}

// isAlwaysMade reports whether a change is made even if its line is old. None of these can give access.
func (c Change) isAlwaysMade() bool {
	switch c.Setting {
	case "disabled", "block-public-access":
		return c.New == "true"
	case "acl":
		return c.New == "private"
	case "target": // Only the token of a webhook differs.
		return strings.HasPrefix(c.New, c.Old+" (")
	}
	return c.Setting == "expires" && c.Old == "never"
}

const withheldAdvice = "; correct the setup, or run `ashlar apply FILE --overwrite` to make this change on purpose"

// Plan compares the cluster with s and with what its source has declared before, and changes nothing. c needs the role admin.
func (s *Setup) Plan(ctx context.Context, c *client.Client) (*Plan, error) {
	if err := s.checkWebhooksExist(ctx, c); err != nil {
		return nil, err
	}
	m, err := s.recall(ctx, c)
	if err != nil {
		return nil, err
	}
	declared, _ := s.declare(c.Cluster(), func(line) bool { return false })
	p := &Plan{memory: m, declared: declared, old: map[line]string{}}
	if err := s.compare(ctx, p, c); err != nil {
		return nil, err
	}
	if !s.Source.Overwrites {
		if err := p.findOldLines(ctx, c); err != nil {
			return nil, err
		}
	}
	if err := s.withholdOldLines(ctx, p, c); err != nil {
		return nil, err
	}
	if m.obstacle != "" && s.Source.Name != "" {
		p.Warnings = append(p.Warnings, "the cluster does not remember setup files "+m.obstacle+
			", so what you remove from the file stays, and `ashlar apply` undoes changes by hand")
	}
	p.warnOfFormerSources()
	if err := s.planFirstKey(ctx, p, c); err != nil {
		return nil, err
	}
	if err := p.planReturns(ctx, c); err != nil {
		return nil, err
	}
	return p, p.planRemovals(ctx, c)
}

// withholdOldLines refuses the changes that old lines would make, and plans the others again without these lines.
func (s *Setup) withholdOldLines(ctx context.Context, p *Plan, c *client.Client) error {
	var refusals []step
	held := map[line]bool{}
	for _, change := range p.Changes() {
		if l := p.declared.lineOf(change); p.old[l] != "" && !change.isAlwaysMade() {
			held[l], change.Refused = true, p.old[l]+withheldAdvice
			refusals = append(refusals, step{changes: []Change{change}})
		}
	}
	if len(held) == 0 {
		return nil
	}
	p.steps, p.Warnings, p.withholds = refusals, nil, true
	_, rest := s.declare(c.Cluster(), func(l line) bool { return held[l] })
	return rest.compare(ctx, p, c)
}

// findOldLines fills p.old. p has all differences from the cluster.
func (p *Plan) findOldLines(ctx context.Context, c *client.Client) error {
	m, changes := p.memory, map[line]Change{}
	for _, change := range p.Changes() {
		changes[p.declared.lineOf(change)] = change
	}
	listDeleted := sync.OnceValues(func() (map[Entry]bool, error) { return listDeletedIdentities(ctx, c) })
	for l, value := range p.declared.values {
		change := changes[l]
		_, isMissing := changes[line{l.Entry, exists}]
		switch {
		case !isMissing:
			var err error
			if p.old[l], err = p.judgeLine(ctx, c, l, value, change); err != nil {
				return err
			}
		case l.setting != exists, isRefused(change), l.Kind == "key", l.Kind == "bucket" && !p.declared.opens(l.Entry):
		case m.WasDeclared(l.Entry):
			p.old[l] = "it was deleted"
		case m.isFirstStart() && findKind(l.Entry) != nil:
			deleted, err := listDeleted()
			if err != nil {
				return err
			}
			if deleted[l.Entry] {
				p.old[l] = "it was deleted"
			}
		}
	}
	return nil
}

// judgeLine returns why the line of an existing entry may undo a change by hand, or "". change is zero if the line is in force.
func (p *Plan) judgeLine(ctx context.Context, c *client.Client, l line, value string, change Change) (reason string, err error) {
	m, differs := p.memory, change != Change{}
	switch {
	case m.repeats(l, value):
		return "the setup has declared this before, and the cluster may have been changed on purpose since", nil
	case l.setting == "pause-keys-after" && change.Old == text.Duration(protocol.DefaultPauseKeysAfterMs*time.Millisecond): // Every new cluster has it.
	case m.isFirstStart() && l.decidesAccess():
		reason = "the cluster does not remember what this setup has declared before, and may have been changed on purpose since"
	case differs && l.mayRestoreParts(change) && m.latest.get(l).value != "" && !m.repeats(l, l.digestOf(change.Old)):
		reason = "it was also changed in the cluster, and the new value may undo that"
	}
	if reason == "" || !differs {
		return reason, nil
	}
	if narrows, err := p.declared.narrows(ctx, c, l, change); narrows || err != nil {
		return "", err
	}
	return reason, nil
}

// opens reports whether a bucket would give access of its own. Any other one is created again, as by --buckets.
func (d declaration) opens(bucket Entry) bool {
	policy, acl := d.values[line{bucket, "policy"}], d.values[line{bucket, "acl"}]
	return policy != "" && policy != digest(none) || acl != "" && acl != digest("private")
}

// listDeletedIdentities asks the audit log, because tombstones have only ids.
func listDeletedIdentities(ctx context.Context, c *client.Client) (map[Entry]bool, error) {
	deleted := map[Entry]bool{}
	for row, err := range c.Audit(ctx, client.AuditFilter{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_IDENTITY_DELETED}, Summaries: true}) {
		if err != nil {
			return nil, err
		}
		for _, kind := range identitysetting.All {
			if x := row.GetIdentity(); x.GetKind() == kind.Kind {
				deleted[wantedIdentity{kind: kind, owner: x.GetOwner(), name: x.GetName()}.entry()] = true
			}
		}
	}
	return deleted, nil
}
