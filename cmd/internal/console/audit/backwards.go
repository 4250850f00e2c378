package audit

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxRequests is the number of metaserver requests after which one page load starts no further range of the audit
	// log.
	maxRequests = 32
	// firstWidth is the size, in metadata versions, of the first range of the audit log that is read.
	firstWidth = 512
)

// position identifies a row of the audit log. Sequence distinguishes rows with the same metadata version.
type position struct {
	protocol.Version
	Sequence uint32
}

func positionOf(r *pb.AuditRow) position {
	return position{pbversion.From(r.GetVersion()), r.GetSequence()}
}

func (p position) isBefore(other position) bool {
	return cmp.Or(p.Compare(other.Version), cmp.Compare(p.Sequence, other.Sequence)) < 0
}

func (p position) String() string { return fmt.Sprintf("%s-%d", p.Version, p.Sequence) }

// parsePosition returns the zero position for "".
func parsePosition(text string) (position, error) {
	if text == "" {
		return position{}, nil
	}
	first, second, _ := strings.Cut(text, "-")
	version, err := protocol.ParseVersion(first)
	sequence, sequenceErr := strconv.ParseUint(second, 10, 32)
	if err != nil || sequenceErr != nil {
		return position{}, protocol.Errorf(protocol.InvalidArgument, "%s is not a position in the audit log; go to its first page", protocol.Quote(text))
	}
	return position{version, uint32(sequence)}, nil
}

// reader reads the audit log from newest to oldest.
type reader struct {
	ask func(*pb.AuditRequest) (*pb.AuditAnswer, error)
	// The metaservers apply filter, and the reader applies keep.
	filter   *pb.AuditRequest
	keep     func(*pb.AuditRow) bool
	requests int
	// bounds says where the log begins and ends.
	bounds *pb.AuditAnswer
}

// readBefore returns up to limit rows before end, the newest first. A zero end is the end of the log. next is the end for
// the following page; it is zero if the oldest row was reached.
func (r *reader) readBefore(end position, limit int) (rows []*pb.AuditRow, next position, err error) {
	bounds, err := r.ask(&pb.AuditRequest{Limit: 1})
	if err != nil || bounds.GetOldest() == nil {
		return nil, position{}, err
	}
	r.bounds = bounds
	oldest := position{Version: pbversion.From(cmp.Or(bounds.GetOldestSummary(), bounds.GetOldest()))}
	if current := (position{Version: pbversion.From(bounds.GetVersion()).Next()}); end.IsZero() || current.isBefore(end) {
		end = current
	}
	for width := uint64(firstWidth); oldest.isBefore(end); {
		if r.requests >= maxRequests {
			return rows, end, nil
		}
		if end.Counter == 0 && end.Sequence == 0 {
			if end, err = r.findEndBefore(end, oldest); err != nil {
				return nil, position{}, err
			}
			width = firstWidth
			continue
		}
		start := protocol.Version{Generation: end.Generation, Counter: end.Counter - min(width, end.Counter)}
		found, isWhole, err := r.readWindow(start, end, width > 1)
		if err != nil {
			return nil, position{}, err
		}
		if !isWhole {
			width = max(1, min(width, end.Counter)/8)
			continue
		}
		slices.Reverse(found)
		if rows = append(rows, found...); len(rows) > limit {
			return rows[:limit], positionOf(rows[limit-1]), nil
		}
		end, width = position{Version: start}, 2*width
	}
	return rows, position{}, nil
}

// readWindow returns the audit rows in the range [start, end). With mayGiveUp, it sends only one request, and isWhole
// is false if that did not cover the range.
func (r *reader) readWindow(start protocol.Version, end position, mayGiveUp bool) (rows []*pb.AuditRow, isWhole bool, err error) {
	q := proto.CloneOf(r.filter)
	q.After, q.AfterSequence = precede(start), math.MaxUint32
	for {
		r.requests++
		resp, err := r.ask(q)
		if err != nil {
			return nil, false, err
		}
		for _, row := range resp.GetRows() {
			if positionOf(row).isBefore(end) && r.keep(row) {
				rows = append(rows, row)
			}
		}
		isWhole = !resp.GetMore() || !(position{pbversion.From(resp.GetNext()), resp.GetNextSequence()}).isBefore(end)
		if isWhole || mayGiveUp {
			return rows, isWhole, nil
		}
		q.After, q.AfterSequence = resp.GetNext(), resp.GetNextSequence()
	}
}

// precede returns the highest possible metadata version below v. v must not be zero.
func precede(v protocol.Version) *pb.Version {
	if v.Counter == 0 {
		return &pb.Version{Generation: v.Generation - 1, Counter: math.MaxUint64}
	}
	return &pb.Version{Generation: v.Generation, Counter: v.Counter - 1}
}

// findEndBefore returns the position after the last audit row before end, where end is the start of a recovery
// generation (the epoch that a restore raises). The last version of the previous generation is not recorded, so it is
// found by binary search, with one small request per bit.
func (r *reader) findEndBefore(end, oldest position) (_ position, err error) {
	hasRowFrom := func(v protocol.Version) bool {
		if err != nil || !v.Less(end.Version) {
			return false
		}
		var resp *pb.AuditAnswer
		resp, err = r.ask(&pb.AuditRequest{After: precede(v), AfterSequence: math.MaxUint32, Limit: 1})
		return err == nil && len(resp.GetRows()) > 0 && positionOf(resp.GetRows()[0]).isBefore(end)
	}
	var last protocol.Version
	for bit := uint32(1 << 31); bit > 0; bit >>= 1 {
		if hasRowFrom(protocol.Version{Generation: last.Generation | bit}) {
			last.Generation |= bit
		}
	}
	if last.Generation == 0 { // the log has dropped those rows meanwhile
		return oldest, err
	}
	for bit := uint64(1 << 63); bit > 0; bit >>= 1 {
		if hasRowFrom(protocol.Version{Generation: last.Generation, Counter: last.Counter | bit}) {
			last.Counter |= bit
		}
	}
	return position{Version: last.Next()}, err
}
