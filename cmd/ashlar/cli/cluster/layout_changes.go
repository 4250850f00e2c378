package cluster

import (
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// layoutChanges are the flags that describe a change of layout.
type layoutChanges struct {
	add, drain, cancel, weight, zone []string
}

func (c *layoutChanges) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&c.add, "add", nil, "give blocks to this `node`, which has joined; may be repeated")
	f.StringSliceVar(&c.drain, "drain", nil, "move all copies off this `node`; may be repeated")
	f.StringSliceVar(&c.cancel, "cancel-drain", nil, "give blocks again to this draining or drained `node`; may be repeated")
	f.StringSliceVar(&c.weight, "weight", nil, "`NODE=WEIGHT`: set the node's placement weight, in GiB; 0 means its capacity; may be repeated")
	f.StringSliceVar(&c.zone, "zone", nil, "`NODE=ZONE`: set the zone of a node, until it registers with another; may be repeated")
}

// parseChanges reads the flags. find returns the number of a named node.
func (c *layoutChanges) parseChanges(find func(name string) (uint32, error)) (out []*pb.NodeChange, err error) {
	for _, part := range []struct {
		texts []string
		kind  pb.NodeChange_Kind
		parse func(ch *pb.NodeChange, value string) error
	}{
		{c.add, pb.NodeChange_ADD, nil},
		{c.drain, pb.NodeChange_DRAIN, nil},
		{c.cancel, pb.NodeChange_CANCEL_DRAIN, nil},
		{c.weight, pb.NodeChange_WEIGHT, func(ch *pb.NodeChange, value string) (err error) {
			ch.Weight, err = parseWeight(value)
			return err
		}},
		{c.zone, pb.NodeChange_ZONE, func(ch *pb.NodeChange, value string) error {
			ch.Zone = value
			return nil
		}},
	} {
		for _, text := range part.texts {
			ch := &pb.NodeChange{Kind: part.kind}
			node, value, valued := strings.Cut(text, "=")
			if valued != (part.parse != nil) {
				return nil, protocol.Errorf(protocol.InvalidArgument,
					"%s has the wrong form; write NODE for --add, --drain and --cancel-drain, and NODE=VALUE for --weight and --zone", protocol.Quote(text))
			}
			if ch.Node, err = find(node); err != nil {
				return nil, err
			}
			if valued {
				if err := part.parse(ch, value); err != nil {
					return nil, err
				}
			}
			out = append(out, ch)
		}
	}
	return out, nil
}

// parseWeight reads a number of GiB, or a size with a unit.
func parseWeight(input string) (uint64, error) {
	const gib = 1 << 30
	if n, err := strconv.ParseUint(input, 10, 64); err == nil {
		return n, nil
	}
	if size, err := text.ParseSize(input); err == nil && size >= gib && unicode.IsLetter(rune(input[len(input)-1])) {
		return size / gib, nil
	}
	return 0, protocol.Errorf(protocol.InvalidArgument, "a weight must be a number of GiB, a size such as 2TiB, or 0, not %s", protocol.Quote(input))
}

// formatLayoutFlags returns the changes as flags, for the command that the user should run next. They have the numbers of
// the nodes, because a name may stand for another node by then.
func formatLayoutFlags(list []*pb.NodeChange) (flags string) {
	for _, c := range report.ChangesOf(list) {
		flags += " --" + c.Text()
	}
	return flags
}

// layoutChangesText returns the changes as readable text.
func layoutChangesText(list []report.Change) string {
	var out []string
	for _, c := range list {
		out = append(out, c.Text())
	}
	return strings.Join(out, ", ")
}
