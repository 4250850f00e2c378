package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// trashVerbs returns functions that make the commands about buckets and the trash. An
// object in the trash is written as NAME@VERSION.
func (s *scenario) trashVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"bucket": func(a *arguments) *record.Command {
			q := &record.PutBucket{Bucket: parseBucket(a), TrashKeepMs: a.number("keep", 0), Redundancy: uint32(a.number("copies", 0))}
			q.Code, q.AcceptZoneLoss = uint32(s.parseCode(a)), a.text("zoneloss") == "accepted"
			q.MayWeaken = a.text("weaker") == "accepted"
			if _, given := a.get("if"); given {
				q.IfVersion = s.versionArgument(a, "if")
			}
			return &record.Command{Body: &record.Command_PutBucket{PutBucket: q}}
		},
		"convert": func(a *arguments) *record.Command { return convertStepCommand(parseBucket(a), state.MaxBatch) },
		"count":   func(a *arguments) *record.Command { return countUsageCommand(uint32(a.number("rows", 1))) },
		"quota": func(a *arguments) *record.Command {
			return quotaCommand(parseBucket(a), a.number("bytes", 0), a.number("objects", 0))
		},
		"tick": func(*arguments) *record.Command {
			return &record.Command{Body: &record.Command_Tick{Tick: &record.Tick{}}}
		},
		"undelete": s.buildUndelete,
		"empty":    s.buildEmptyTrash,
	}
}

// buildUndelete reads NAME or NAME@VERSION. With if=any, the object may replace an existing
// one.
func (s *scenario) buildUndelete(a *arguments) *record.Command {
	name, version, named := strings.Cut(a.word(0), "@")
	q := &pb.UndeleteRequest{Call: s.parseCall(a), Bucket: parseBucket(a), Name: name}
	if named {
		q.Version = versionPB(s.parseVersion(version))
	}
	if a.text("if") == "any" {
		q.Precondition = &pb.Precondition{}
	} else {
		q.Precondition = s.parsePrecondition(a)
	}
	return &record.Command{Body: &record.Command_Undelete{Undelete: q}}
}

func (s *scenario) buildEmptyTrash(a *arguments) *record.Command {
	q := &record.EmptyTrash{IfGeneration: uint32(a.number("if", 0))}
	for _, word := range a.words {
		name, version, _ := strings.Cut(word, "@")
		q.Items = append(q.Items, &record.TrashItem{
			Bucket: parseBucket(a), Name: name, Version: versionPB(s.parseVersion(version)), IfDueUnixMs: int64(a.number("due", 0)),
		})
	}
	if call := s.parseCall(a); call != nil {
		q.Asked, q.Next = &pb.TrashEmptyRequest{Call: call, Bucket: parseBucket(a), Prefix: a.text("prefix")}, a.text("next")
	}
	return &record.Command{Body: &record.Command_EmptyTrash{EmptyTrash: q}}
}

func (s *scenario) trashReadVerbs() map[string]func(*arguments) string {
	return map[string]func(*arguments) string{"trash": s.printTrash, "due": s.printDueTrash, "usage": s.printUsage, "settings-of": s.printBucket}
}

// printTrash prints a page of the whole trash, or of BUCKET's. after=NAME@VERSION selects
// the page.
func (s *scenario) printTrash(a *arguments) string {
	after, version, named := strings.Cut(a.text("after"), "@")
	q := &pb.TrashListRequest{Prefix: a.text("prefix"), After: after, Limit: uint32(a.number("limit", 0))}
	if named {
		q.AfterVersion = versionPB(s.parseVersion(version))
	}
	if len(a.words) > 0 {
		q.Bucket = a.word(0)
	}
	answer, err := state.ListTrash(s.m.table, q)
	if err != nil {
		return printError(err)
	}
	out := ""
	for _, p := range answer.Prefixes {
		out += "bucket " + p + "\n"
	}
	for _, t := range answer.Objects {
		out += printTrashed(t)
	}
	if answer.Next != "" {
		out += strings.TrimSuffix("next "+answer.Next+"@"+versionText(answer.NextVersion), "@0.0") + "\n"
	}
	if out == "" {
		return "nothing\n"
	}
	return out
}

func printTrashed(t *pb.TrashedObject) string {
	cause := strings.ToLower(strings.TrimPrefix(t.Cause.String(), "TRASH_CAUSE_"))
	return fmt.Sprintf("%s@%s %d bytes, %s at %d, due %d\n", t.Object.Name, versionText(t.Object.Version), t.Object.Size, cause, t.DeletedUnixMs, t.DueUnixMs)
}

// printDueTrash prints the objects that are due after=MS milliseconds of counted time.
func (s *scenario) printDueTrash(a *arguments) string {
	items, _, err := state.DueTrash(s.m.table, int64(a.number("after", 0)), nil, int(a.number("limit", 100)))
	s.requireNoError(err)
	out := ""
	for _, i := range items {
		out += fmt.Sprintf("%s/%s@%s due %d\n", i.Bucket, i.Name, versionText(i.Version), i.IfDueUnixMs)
	}
	if out == "" {
		return "nothing\n"
	}
	return out
}

func (s *scenario) printBucket(a *arguments) string {
	answer, err := state.BucketSettings(s.m.table, &pb.BucketGetRequest{Bucket: a.word(0)})
	if err != nil {
		return printError(err)
	}
	return fmt.Sprintf("%s keeps %d ms%s since %s\n", answer.Bucket.Bucket, answer.Bucket.TrashKeepMs, printBucketCopies(answer.Bucket), versionText(answer.Bucket.Version))
}

func (s *scenario) printUsage(a *arguments) string {
	return usageText(s.m.usageOf(parseBucket(a))) + "\n"
}

func printTrashDue(due int64) string {
	if due == 0 {
		return ""
	}
	return fmt.Sprintf(" trash due %d", due)
}

func printUndeleted(u *pb.UndeleteAnswer) string {
	out := " undeleted " + versionText(u.Undeleted)
	if u.Replaced {
		out += " replaced " + versionText(u.ReplacedVersion)
	}
	return out
}

func printBucketCopies(b *pb.BucketInfo) string {
	if b.Redundancy == 0 {
		return ""
	}
	return fmt.Sprintf(", %d copies,", b.Redundancy)
}
