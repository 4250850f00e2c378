package api

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// missedAfter is how long a gateway with a record may be silent. It exceeds gatewayMemory by more than two reports, so
	// that a replacement comes before the finding.
	missedAfter = time.Minute
	// nameMemory is how long the leader knows a stopped gateway, so that its return is not taken for a new one.
	nameMemory = time.Hour
)

// gatewayWatch compares the reports of gateways in one Raft term with their records (package gatewayrecord).
type gatewayWatch struct {
	mu   sync.Mutex
	term uint64
	byID map[string]*watchedGateway
}

type watchedGateway struct {
	// first and last are the times of reports.
	first, last time.Time
	// isNew means that it had no record at first, and has not taken the place of another gateway yet.
	isNew    bool
	replaces string
	badLinks []*pb.Link
}

// listGatewayRecords returns the ids of at most maxGateways gateways that should be running.
func listGatewayRecords(r state.Reader) (ids []string, err error) {
	page, err := state.ListObjects(r, &pb.ListRequest{Bucket: protocol.GatewayBucket, Prefix: gatewayrecord.Prefix, Limit: maxGateways})
	for _, o := range page.GetObjects() {
		if id := strings.TrimPrefix(o.GetName(), gatewayrecord.Prefix); gatewayrecord.IsID(id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// add notes a report, and returns what its gateway is to do with the records.
func (w *gatewayWatch) add(q *pb.GatewaysRequest, records []string, g Group, now time.Time) *pb.GatewaysAnswer {
	id := q.GetReport().GetId()
	if !gatewayrecord.IsID(id) { // Releases before 0.8 send another form, and nothing that is watched here.
		return &pb.GatewaysAnswer{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetOld(records, g, now)
	lacksRecord := q.GetIsSeparate() && !slices.Contains(records, id)
	own := w.byID[id]
	if own == nil {
		own = &watchedGateway{first: now, isNew: lacksRecord}
		w.byID[id] = own
	}
	own.last, own.badLinks = now, q.GetBadLinks()
	if own.isNew {
		own.replaces = w.findPredecessor(own, records, g, now)
		own.isNew = own.replaces == ""
	}
	if !slices.Contains(records, own.replaces) || w.silenceOf(own.replaces, g, now) <= gatewayMemory {
		own.replaces = ""
	}
	// With a record, it would not be new to the next leader, and could no longer take the place of another.
	awaitsPredecessor := own.isNew && slices.ContainsFunc(records, func(id string) bool {
		return w.isSilentSince(id, own.first) && w.silenceOf(id, g, now) <= gatewayMemory
	})
	return &pb.GatewaysAnswer{WantsRecord: lacksRecord && !awaitsPredecessor && len(records) < maxGateways, Replaces: own.replaces}
}

func (w *gatewayWatch) isSilentSince(id string, at time.Time) bool {
	return w.byID[id] == nil || w.byID[id].last.Before(at)
}

// findPredecessor returns a gateway that fell silent before a new one began, or "". That is how a pod or a container
// comes back under another name.
func (w *gatewayWatch) findPredecessor(next *watchedGateway, records []string, g Group, now time.Time) string {
	isReplaced := map[string]bool{}
	for _, other := range w.byID {
		isReplaced[other.replaces] = true
	}
	for _, id := range records {
		if w.silenceOf(id, g, now) > gatewayMemory && w.isSilentSince(id, next.first) && !isReplaced[id] {
			return id
		}
	}
	return ""
}

func (w *gatewayWatch) silenceOf(id string, g Group, now time.Time) time.Duration {
	if known := w.byID[id]; known != nil {
		return now.Sub(known.last)
	}
	return g.Led
}

// forgetOld bounds byID together with gatewayList, which admits only so many gateways within gatewayMemory.
func (w *gatewayWatch) forgetOld(records []string, g Group, now time.Time) {
	if w.byID == nil || g.Term != w.term {
		w.term, w.byID = g.Term, map[string]*watchedGateway{}
	}
	memory := nameMemory
	if len(w.byID) > 2*maxGateways {
		memory = gatewayMemory
	}
	maps.DeleteFunc(w.byID, func(id string, known *watchedGateway) bool {
		return now.Sub(known.last) > memory && !slices.Contains(records, id)
	})
}

// list returns the gateways that report, with their links by address, and then those that are missed.
func (w *gatewayWatch) list(records []string, g Group, now time.Time) (all []findings.Gateway) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetOld(records, g, now)
	for _, id := range slices.Sorted(maps.Keys(w.byID)) {
		if w.silenceOf(id, g, now) <= gatewayMemory {
			all = append(all, findings.Gateway{ID: id, BadLinks: w.byID[id].badLinks})
		}
	}
	for _, id := range records {
		if silence := w.silenceOf(id, g, now); silence > missedAfter {
			all = append(all, findings.Gateway{ID: id, Missed: silence})
		}
	}
	return all
}

// listGatewayFacts returns nothing on a follower.
func (a *API) listGatewayFacts(r state.Reader, g Group) ([]findings.Gateway, error) {
	if g.Leader != a.cfg.Self || a.cfg.ResolveLinks == nil {
		return nil, nil
	}
	records, err := listGatewayRecords(r)
	all := a.gatewayWatch.list(records, g, time.Now())
	for i := range all {
		all[i].BadLinks = a.cfg.ResolveLinks(all[i].BadLinks)
	}
	return all, err
}
