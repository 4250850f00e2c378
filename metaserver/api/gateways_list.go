package api

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxGateways bounds the running gateways, separately for those with operator credentials and for all others.
	maxGateways = 256
	// gatewayMemory is how long a gateway counts as running after its last report. Gateways report every 10 seconds.
	gatewayMemory = 35 * time.Second
	// missedAfter is how long a gateway with a record may be silent. It exceeds gatewayMemory by more than two reports, so
	// that a replacement comes before the finding.
	missedAfter = time.Minute
	// maxOverlap is how long a gateway may run on beside the one that replaces it.
	maxOverlap = 2 * time.Minute
	// goneAfter is how long a gateway is missed while another separate one runs. It outlasts a night, so that an
	// operator sees the finding.
	goneAfter = 12 * time.Hour
	// nameMemory is how long the leader knows a stopped gateway, so that its return is not taken for a new one.
	nameMemory = time.Hour
	// scrapeMemory is how long gateways send their metrics after a scrape.
	scrapeMemory = 10 * time.Minute
)

// gatewayList has the reports of gateways in one Raft term, and compares them with their records (package
// gatewayrecord). Only URLs, metrics and advice depend on it, so it is not replicated.
type gatewayList struct {
	mu      sync.Mutex
	term    uint64
	known   map[gatewayName]*knownGateway
	scraped time.Time
}

// gatewayName includes the access key, so that one sender cannot overwrite the report of another.
type gatewayName struct{ id, key string }

type knownGateway struct {
	gatewayName
	isOfOperator bool
	// first and last are the times of reports, and request is the last one.
	first, last time.Time
	request     *pb.GatewaysRequest
	// isNew means that it had no record at first, and has not taken the place of another gateway yet.
	isNew    bool
	replaces string
}

func (g *knownGateway) isRunning(now time.Time) bool { return now.Sub(g.last) <= gatewayMemory }

// follows reports whether g began when old ended, which is how a pod or a container comes back under another name.
// Gateways that have started together are peers. old is nil if it has not reported in this term.
func (g *knownGateway) follows(old *knownGateway) bool {
	if old == nil {
		return true
	}
	lead, overlap := g.first.Sub(old.first), old.last.Sub(g.first)
	return overlap < min(lead, maxOverlap)
}

// gatewayView is the list at one moment.
type gatewayView struct {
	// records has the ids of the gateways that should be running, and byID the latest report with each id.
	records []string
	byID    map[string]*knownGateway
	led     time.Duration
	now     time.Time
}

func (v gatewayView) silenceOf(id string) time.Duration {
	if g := v.byID[id]; g != nil {
		return v.now.Sub(g.last)
	}
	return v.led
}

// refresh forgets the gateways that no longer matter. The caller holds l.mu.
func (l *gatewayList) refresh(records []string, group Group, now time.Time) gatewayView {
	if l.known == nil || group.Term > l.term {
		l.term, l.known = group.Term, map[gatewayName]*knownGateway{}
	}
	byID := map[string]*knownGateway{}
	for _, g := range l.known {
		if other := byID[g.id]; other == nil || other.last.Before(g.last) {
			byID[g.id] = g
		}
	}
	memory := nameMemory
	if len(l.known) > 2*maxGateways {
		memory = gatewayMemory
	}
	maps.DeleteFunc(l.known, func(_ gatewayName, g *knownGateway) bool {
		isExpected := byID[g.id] == g && slices.Contains(records, g.id)
		return now.Sub(g.last) > memory && !isExpected
	})
	return gatewayView{records, byID, group.Led, now}
}

// add keeps a report, and returns what its gateway is to do. It drops the URLs unless the sender is an operator: commands
// send signed requests to them, and an untrusted gateway could use those signatures to act for their access keys.
func (l *gatewayList) add(sender *access.Principal, q *pb.GatewaysRequest, records []string, group Group, now time.Time) (*pb.GatewaysAnswer, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	view := l.refresh(records, group, now)
	name, isOfOperator := gatewayName{q.Report.Id, sender.Key}, sender.IsOperator()
	isRival := func(g *knownGateway) bool { return g.isOfOperator == isOfOperator && g.gatewayName != name }
	if len(l.listRunning(now, isRival)) >= maxGateways {
		return nil, protocol.Errorf(protocol.TooLarge,
			"the leader lists at most %d gateways; further ones work, but commands do not know their addresses", maxGateways)
	}
	q = proto.CloneOf(q)
	q.Report.Id = "" // It would show a host name to every client.
	if !isOfOperator {
		q.Report.S3Url, q.Report.HasPublicUrl, q.Report.ConsoleListenerUrl = "", false, ""
	}
	isSeparate := q.GetIsSeparate() && gatewayrecord.IsID(name.id)
	lacksRecord := isSeparate && !slices.Contains(records, name.id)
	own := knownGateway{first: now, isNew: lacksRecord}
	if former := view.byID[name.id]; former != nil {
		own = *former
	}
	own.gatewayName, own.isOfOperator, own.last, own.request = name, isOfOperator, now, q
	l.known[name], view.byID[name.id] = &own, &own
	if !isSeparate {
		return &pb.GatewaysAnswer{}, nil
	}
	view.updatePredecessor(&own)
	return &pb.GatewaysAnswer{
		WantsRecord:  lacksRecord && !view.awaitsPredecessor(&own) && len(records) < maxGateways,
		Replaces:     cmp.Or(own.replaces, view.findGone()),
		WantsMetrics: now.Sub(l.scraped) < scrapeMemory,
	}, nil
}

// updatePredecessor lets a new gateway take the place of one silent gateway, until the record of that is deleted.
func (v gatewayView) updatePredecessor(g *knownGateway) {
	if !slices.Contains(v.records, g.replaces) || v.silenceOf(g.replaces) <= gatewayMemory {
		g.replaces = ""
	}
	if !g.isNew {
		return
	}
	isReplaced := map[string]bool{}
	for _, other := range v.byID {
		isReplaced[other.replaces] = true
	}
	for _, id := range v.records {
		if v.silenceOf(id) > gatewayMemory && g.follows(v.byID[id]) && !isReplaced[id] {
			g.isNew, g.replaces = false, id
			return
		}
	}
}

// awaitsPredecessor reports whether a gateway may just have fallen silent. With a record, g would not be new to the next
// leader, and could no longer take its place.
func (v gatewayView) awaitsPredecessor(g *knownGateway) bool {
	return g.isNew && slices.ContainsFunc(v.records, func(id string) bool {
		isSilentSince := v.byID[id] == nil || v.byID[id].last.Before(g.first)
		return isSilentSince && v.silenceOf(id) <= gatewayMemory
	})
}

// findGone returns a gateway that has been silent for so long that it was probably scaled away, or "".
func (v gatewayView) findGone() string {
	for _, id := range v.records {
		if v.silenceOf(id) > goneAfter {
			return id
		}
	}
	return ""
}

// listRunning returns the running gateways that isWanted accepts, in no order. The caller holds l.mu.
func (l *gatewayList) listRunning(now time.Time, isWanted func(*knownGateway) bool) (running []*knownGateway) {
	for _, g := range l.known {
		if g.isRunning(now) && isWanted(g) {
			running = append(running, g)
		}
	}
	return running
}

// listEndpoints returns what the running gateways serve. Those of operators come first. withIDs adds the ids of
// separate gateways, which show host names.
func (l *gatewayList) listEndpoints(now time.Time, withIDs bool) (endpoints []*pb.Gateway) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, isOfOperator := range []bool{true, false} {
		running := l.listRunning(now, func(g *knownGateway) bool { return g.isOfOperator == isOfOperator })
		slices.SortFunc(running, func(a, b *knownGateway) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.key, b.key)) })
		for _, g := range running {
			report := proto.CloneOf(g.request.Report)
			if withIDs && g.request.GetIsSeparate() && gatewayrecord.IsID(g.id) {
				report.Id = g.id
			}
			endpoints = append(endpoints, report)
		}
	}
	return endpoints
}

// listFacts returns the gateways that report, with their links by address, and then those that are missed.
func (l *gatewayList) listFacts(records []string, group Group, now time.Time) (all []findings.Gateway) {
	l.mu.Lock()
	defer l.mu.Unlock()
	view := l.refresh(records, group, now)
	for _, id := range slices.Sorted(maps.Keys(view.byID)) {
		if g := view.byID[id]; g.isRunning(now) && gatewayrecord.IsID(id) {
			all = append(all, findings.Gateway{ID: id, BadLinks: g.request.GetBadLinks()})
		}
	}
	for _, id := range records {
		if silence := view.silenceOf(id); silence > missedAfter {
			all = append(all, findings.Gateway{ID: id, Missed: silence})
		}
	}
	return all
}

// scrape returns the encoded metrics of the running gateways by their ids, and makes them send more.
func (l *gatewayList) scrape(now time.Time) map[string][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.scraped = now
	running := l.listRunning(now, func(g *knownGateway) bool { return len(g.request.GetMetrics()) > 0 })
	slices.SortFunc(running, func(a, b *knownGateway) int { return a.last.Compare(b.last) })
	byID := map[string][]byte{}
	for _, g := range running {
		byID[g.id] = g.request.GetMetrics()
	}
	return byID
}
