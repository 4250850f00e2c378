package state_test

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

func createSnapshotCommand(bucket, name string, at *pb.Version) *record.Command {
	return &record.Command{Body: &record.Command_CreateSnapshot{CreateSnapshot: &pb.SnapshotCreateRequest{Bucket: bucket, Name: name, At: at}}}
}

func deleteSnapshotCommand(bucket, name string) *record.Command {
	return &record.Command{Body: &record.Command_DeleteSnapshot{DeleteSnapshot: &pb.SnapshotDeleteRequest{Bucket: bucket, Name: name}}}
}

func trimPastCommand(q *record.TrimPast) *record.Command {
	return &record.Command{Body: &record.Command_TrimPast{TrimPast: q}}
}

// pastVerbs are `snapshot NAME at=VERSION`, `unsnapshot NAME`, `restorepast at=VERSION`, `undo KEY at=VERSION`, and `trimpast after=MS`: what a leader proposes
// that takes so much time for counted.
func (s *scenario) pastVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"snapshot": func(a *arguments) *record.Command {
			return createSnapshotCommand(parseBucket(a), a.word(0), s.parseAt(a))
		},
		"unsnapshot": func(a *arguments) *record.Command { return deleteSnapshotCommand(parseBucket(a), a.word(0)) },
		"restorepast": func(a *arguments) *record.Command {
			return restoreCommand(parseBucket(a), "", s.parseAt(a), &pb.Restore{})
		},
		"undo": func(a *arguments) *record.Command {
			return undoCommand(parseBucket(a), "", s.parseAt(a), keyID(a.word(0)))
		},
		"trimpast": func(a *arguments) *record.Command {
			q, err := state.DueSpans(s.m.table, int64(a.number("after", 0)))
			s.requireNoError(err)
			return trimPastCommand(cmp.Or(q, &record.TrimPast{}))
		},
	}
}

// parseAt reads at=VERSION.
func (s *scenario) parseAt(a *arguments) *pb.Version {
	if _, given := a.get("at"); !given {
		return nil
	}
	return s.versionArgument(a, "at")
}
