package state_test

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// prefixVerbs returns functions that make the commands of jobs on prefixes.
func (s *scenario) prefixVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"deleteprefix": func(a *arguments) *record.Command {
			q := &pb.DeletePrefixRequest{Call: s.parseCall(a), Bucket: parseBucket(a), Prefix: strings.Join(a.words, "")}
			return &record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: q}}
		},
		"prefixstep": func(a *arguments) *record.Command {
			return prefixStepCommand(s.parseVersion(a.text("job")), a.text("cursor"), uint32(a.number("count", protocol.MaxPrefixStep)))
		},
		"copyprefix": func(a *arguments) *record.Command { return s.buildCopyPrefix(a, false) },
		"moveprefix": func(a *arguments) *record.Command { return s.buildCopyPrefix(a, true) },
		"copystep": func(a *arguments) *record.Command {
			return copyStepCommand(s.parseVersion(a.text("job")), uint32(a.number("count", protocol.MaxPrefixStep)))
		},
		"cancelprefix": func(a *arguments) *record.Command {
			return &record.Command{Body: &record.Command_CancelPrefixJob{CancelPrefixJob: &record.CancelPrefixJob{Job: s.versionArgument(a, "job")}}}
		},
	}
}

func prefixStepCommand(job protocol.Version, cursor string, count uint32) *record.Command {
	return &record.Command{Body: &record.Command_DeletePrefixStep{DeletePrefixStep: &record.DeletePrefixStep{
		Job: versionPB(job), Cursor: cursor, Count: count,
	}}}
}

// buildCopyPrefix reads the prefix and its bucket=, the new prefix to=, and its bucket into=.
func (s *scenario) buildCopyPrefix(a *arguments, moves bool) *record.Command {
	bucket := parseBucket(a)
	return copyPrefixCommand(&pb.CopyPrefixRequest{
		Call: s.parseCall(a), Bucket: bucket, Prefix: strings.Join(a.words, ""), ToBucket: cmp.Or(a.text("into"), bucket), ToPrefix: a.text("to"), Moves: moves,
	})
}

func copyPrefixCommand(q *pb.CopyPrefixRequest) *record.Command {
	return &record.Command{Body: &record.Command_CopyPrefix{CopyPrefix: q}}
}

func copyStepCommand(job protocol.Version, count uint32) *record.Command {
	return &record.Command{Body: &record.Command_CopyPrefixStep{CopyPrefixStep: &record.CopyPrefixStep{Job: versionPB(job), Count: count}}}
}

func printPrefixStep(r *record.PrefixStepResult) string {
	out := fmt.Sprintf(" ended %d kept %d", r.Ended, r.Kept)
	if r.Stale {
		out = " stale"
	}
	if r.Done {
		out += " done"
	}
	return out
}

// printPrefixJobs prints the jobs on prefixes.
func (s *scenario) printPrefixJobs(*arguments) string {
	jobs, err := state.PrefixJobs(s.m.table, true)
	s.requireNoError(err)
	out := ""
	for _, j := range jobs {
		out += printPrefixJob(j)
	}
	if out == "" {
		return "none\n"
	}
	return out
}

func printPrefixJob(j *record.PrefixJob) string {
	out := fmt.Sprintf("prefix job %s %s of [%s] at [%s] ended %d with %d references, kept %d",
		versionText(j.Upto), state.PrefixJobStateName(j.State), j.Prefix, j.Cursor, j.Objects, j.References, j.Kept)
	if c := j.Copy; c != nil {
		out += fmt.Sprintf(", to [%s/%s] moves %v skipped %d pending %d waits %v failed %d", c.ToBucket, c.ToPrefix, c.Moves, c.Skipped, c.Pending, c.Waits, c.Failed)
		for _, f := range c.Failures {
			out += fmt.Sprintf(" %s:%s", f.Name, protocol.Kind(f.Kind))
		}
	}
	if j.Ended != nil {
		out += " until " + versionText(j.Ended)
	}
	return out + "\n"
}

// printAuditPage prints one page of the audit log. hash=, name=, bucket= or kind= select
// the rows, after= and limit= the page.
func (s *scenario) printAuditPage(a *arguments) string {
	q := &pb.AuditRequest{Limit: uint32(a.number("limit", 0))}
	if name, given := a.get("name"); given {
		q.Bucket, q.Name = parseBucket(a), name
	}
	if bucket, given := a.get("bucket"); given {
		q.Bucket = bucket
	}
	if hash, given := a.get("hash"); given {
		q.Hash = blocksOf(hash).Hashes
	}
	if _, given := a.get("after"); given {
		q.After = s.versionArgument(a, "after")
	}
	for _, kind := range a.list("kind") {
		q.Kinds = append(q.Kinds, pb.AuditKind(pb.AuditKind_value["AUDIT_KIND_"+strings.ToUpper(kind)]))
	}
	ans, err := state.ListAuditRows(s.m.table, q)
	if err != nil {
		return printError(err)
	}
	out := ""
	for _, row := range ans.Rows {
		out += fmt.Sprintf("%s by %s%s", versionText(row.Version), row.Request, printAudit(row, s.blockName)) + "\n"
	}
	if ans.More {
		out += "more after " + versionText(ans.Next) + "\n"
	}
	if out == "" {
		return "nothing\n"
	}
	return out
}

// printAudit prints an audit row without its version and the caller.
func printAudit(row *pb.AuditRow, name func([]byte) string) string {
	out := fmt.Sprintf(" %s", strings.ToLower(strings.TrimPrefix(row.Kind.String(), "AUDIT_KIND_")))
	if row.Kind == pb.AuditKind_AUDIT_KIND_PREFIX_BEGIN || row.Kind == pb.AuditKind_AUDIT_KIND_PREFIX_STEP || row.Kind == pb.AuditKind_AUDIT_KIND_PREFIX_CANCEL {
		out += fmt.Sprintf(" [%s]", row.Prefix)
	}
	if row.ToBucket != "" {
		out += fmt.Sprintf(" [%s/%s] to [%s/%s]", row.Bucket, row.Prefix, row.ToBucket, row.ToPrefix)
	}
	for _, o := range row.Objects {
		out += printEnded(o.Name, o.Version.Counter, o.Ended.Counter)
	}
	for i := range len(row.Hashes) / protocol.HashSize {
		out += " " + name(row.Hashes[32*i:32*i+32])
		if len(row.Nodes) > 0 {
			out += fmt.Sprintf("@%d", row.Nodes[i])
		}
	}
	for _, c := range row.Causes {
		out += " cause " + versionText(c)
	}
	if len(row.Upload) > 0 {
		out += fmt.Sprintf(" upload %x", row.Upload)
	}
	if row.Kind == pb.AuditKind_AUDIT_KIND_REMOVE_NODE {
		out += fmt.Sprintf(" node %d accepted %v critical %d", row.Nodes[0], row.AcceptLoss, row.CriticalBlocks)
	}
	switch row.Kind {
	case pb.AuditKind_AUDIT_KIND_NODE_STOPPED, pb.AuditKind_AUDIT_KIND_NODE_ADDED:
		out += fmt.Sprintf(" node %d", row.Nodes[0])
	case pb.AuditKind_AUDIT_KIND_LAYOUT:
		out += fmt.Sprintf(" %d changes", len(row.Changes))
	}
	for _, s := range row.Settings {
		out += printSetting(s.Name, s.Before, s.After)
	}
	if row.Upto != nil {
		out += " upto " + versionText(row.Upto)
	}
	if row.Key != "" {
		out += " " + row.Key
	}
	if row.Address != "" {
		out += " at " + row.Address
	}
	if row.Token != "" {
		out += " for the token " + row.Token
	}
	if row.ByKey != "" {
		out += " with the key " + row.ByKey
	}
	if len(row.From)+len(row.ByCertificate) > 0 {
		out += fmt.Sprintf(" from %q %s", row.From, row.ByCertificate)
	}
	if row.ForKey != "" {
		out += " for the key " + row.ForKey
	}
	return out
}

// printSetting returns nothing for a setting that was not changed.
func printSetting(name string, before, after uint64) string {
	if before == after {
		return ""
	}
	return fmt.Sprintf(" %s %d to %d", name, before, after)
}

func printEnded(name string, version, ended uint64) string {
	return fmt.Sprintf(" %s@%d-%d", name, version, ended)
}

func printNodeBlock(item *record.NodeBlock) string {
	return fmt.Sprintf(" %x@%d", item.Hash[:4], item.Node)
}
