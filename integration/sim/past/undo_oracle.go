package past

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// instant is the log version and the date after a command.
type instant struct {
	version protocol.Version
	unixMs  int64
}

// isBefore reports whether i is before a restore point.
func (i instant) isBefore(at protocol.Version) bool {
	if t, isDated := pointintime.Parse(at); isDated {
		return i.unixMs/1000 < t.Second
	}
	return !at.Less(i.version)
}

// shown is what a client sees of a name. It is zero if the name has no object.
type shown struct {
	version protocol.Version
	content string
	// tags has one tag for each sender who has tagged the object. Its value is the number of that event in the world.
	tags map[string]int
}

func (s shown) equals(other shown) bool {
	return s.content == other.content && maps.Equal(s.tags, other.tags)
}

func (s shown) String() string { return fmt.Sprint(s.content, s.tags) }

// event is one change of a name, as a client has seen it.
type event struct {
	instant
	by    string
	after shown
	isTag bool
	// follows is the index of the event before it. For a restore or an undo, it is that of the event that it has restored.
	follows int
}

// undoQuery is an undo of the senders who, from a restore point. The job began at the version upto.
type undoQuery struct {
	who      []string
	at, upto protocol.Version
}

// verdict is what an undo is to do with a name.
type verdict struct {
	// acts is set if the name is to get what the event with the index restored has left.
	acts     bool
	restored int
	result   shown
	reason   pb.RestoreStep_Reason
}

// judge is the oracle of content. events has every change of a name, and begins with an empty one.
func (q undoQuery) judge(events []event) verdict {
	last := len(events) - 1
	v := verdict{restored: last, result: events[last].after}
	obstacle := pb.RestoreStep_NONE
	for i := last; !events[i].isBefore(q.at); {
		e := events[i]
		if e.isTag {
			i--
			continue
		}
		isTheirs, isLater := slices.Contains(q.who, e.by), q.upto.Less(e.version)
		if isTheirs && isLater {
			return verdict{result: events[last].after, reason: pb.RestoreStep_CHANGED_AGAIN}
		}
		if isTheirs && obstacle != pb.RestoreStep_NONE {
			v.reason = obstacle
			break
		}
		next := i - 1
		switch {
		case isTheirs:
			v = verdict{acts: true, restored: next, result: events[next].after}
		case e.follows < next && !isLater:
			next = e.follows
		case v.acts:
			next = 0
		default:
			obstacle = pb.RestoreStep_CHANGED_BY_OTHER
		}
		i = next
	}
	return v
}

// hasTheirTag reports whether s has a tag that the undo must take back. tagged has the instants of tags.
func (q undoQuery) hasTheirTag(s shown, tagged []instant) bool {
	return slices.ContainsFunc(q.who, func(who string) bool {
		number, isTagged := s.tags[who]
		return isTagged && !tagged[number].isBefore(q.at)
	})
}

// step returns the line of a preview for a name that now has current, apart from its tags. It is empty if the name is not listed.
func (v verdict) step(current shown) string {
	action := pb.RestoreStep_STAYS
	switch {
	case !v.acts && v.reason == pb.RestoreStep_NONE:
		return ""
	case !v.acts:
	case v.result.content == "" && current.content == "":
		return ""
	case v.result.content == current.content:
		action = pb.RestoreStep_UNCHANGED
	case v.result.content == "":
		action = pb.RestoreStep_DELETE
	default:
		action = pb.RestoreStep_RESTORE
	}
	return fmt.Sprint(action, " ", v.reason)
}
