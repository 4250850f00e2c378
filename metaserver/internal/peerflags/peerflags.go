// Package peerflags learns which flags the other metaservers have that decide access, such as --require-keys.
//
// From feature level 7 on, the member rows have these flags, and the state has the resulting rules. Below that level,
// the log cannot carry them. So each metaserver asks the others, and enforces what any of them has. It remembers the
// last response of a member that is down or was removed, but only until it restarts. So a difference between members is
// still a critical finding there.
package peerflags

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// surveyEvery is the pause between two surveys, and firstSurveyEvery that until the state has this server's row.
	surveyEvery      = 10 * time.Second
	firstSurveyEvery = 50 * time.Millisecond
	// surveyTimeout bounds the wait for a member that does not respond.
	surveyTimeout = 2 * time.Second
	// firstSurveyWait bounds how long a request waits for the first survey.
	firstSurveyWait = surveyTimeout + time.Second
)

// Config has the settings of a Watcher. All are required.
type Config struct {
	// Self is this server's id, and Flags are its own flags.
	Self  string
	Flags *pb.AccessFlags
	// View returns this replica's state.
	View func(context.Context) (state.View, error)
	// Call sends a request to the client port of another metaserver.
	Call func(ctx context.Context, addr, path string, q, ans rpc.Message) error
}

// Member is a metaserver with its flags.
type Member struct {
	ID, Address string
	Flags       *pb.AccessFlags
	// HidesRequireKeys is set for release 0.6 while the cluster has no keys. Nothing then shows that flag.
	HidesRequireKeys bool
	// IsRemoved is set for a former member, whose flags this server still follows.
	IsRemoved bool
}

// Watcher has the flags that the log lacks. A nil Watcher knows none.
type Watcher struct {
	cfg Config
	// surveyed is closed after the first survey of a state that has this server's row.
	surveyed                   chan struct{}
	requiresKeys, followsMinIO atomic.Bool

	mu sync.Mutex
	// responses has the last response of each member whose row has no flags, by its id.
	responses map[string]Member
}

// New returns a Watcher, which needs a call of Run.
func New(cfg Config) *Watcher {
	return &Watcher{cfg: cfg, surveyed: make(chan struct{}), responses: map[string]Member{}}
}

// OwnFlags returns the flags of this server.
func (w *Watcher) OwnFlags() *pb.AccessFlags {
	if w == nil {
		return nil
	}
	return w.cfg.Flags
}

// RequiresKeys reports whether another metaserver has --require-keys.
func (w *Watcher) RequiresKeys() bool { return w != nil && w.requiresKeys.Load() }

// FollowsMinIO reports whether another metaserver has --minio-access.
func (w *Watcher) FollowsMinIO() bool { return w != nil && w.followsMinIO.Load() }

// AwaitFirstSurvey waits until this server has caught up with its own join, and has asked the others once. The error is
// Unavailable.
func (w *Watcher) AwaitFirstSurvey(ctx context.Context) error {
	if w == nil {
		return nil
	}
	select {
	case <-w.surveyed:
		return nil
	case <-ctx.Done():
	case <-time.After(firstSurveyWait):
	}
	return protocol.Errorf(protocol.Unavailable, "metaserver %s does not know yet whether its cluster requires keys; try again", w.cfg.Self)
}

// Run surveys the members until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	isSelf := func(m Member) bool { return m.ID == w.cfg.Self }
	for !slices.ContainsFunc(w.Survey(ctx), isSelf) {
		if !sleep.For(ctx, firstSurveyEvery) {
			return
		}
	}
	close(w.surveyed)
	for sleep.ToTick(ctx, surveyEvery) {
		w.Survey(ctx)
	}
}

// Survey asks the members whose rows have no flags, and returns all whose flags are known, by id. It returns none if
// the state cannot be read, or lacks this server's row.
func (w *Watcher) Survey(ctx context.Context) []Member {
	if w == nil {
		return nil
	}
	rows, hasKeys, err := w.readMembers(ctx)
	if _, hasJoined := rows[w.cfg.Self]; err != nil || !hasJoined {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, m := range rows {
		if m.Flags == nil {
			asking.Go(func() { w.ask(ctx, m, hasKeys) })
		}
	}
	asking.Wait()
	return w.merge(rows)
}

func (w *Watcher) readMembers(ctx context.Context) (members map[string]Member, hasKeys bool, err error) {
	v, err := w.cfg.View(ctx)
	if err != nil {
		return nil, false, err
	}
	defer func() { _ = v.Close() }()
	rows, err := state.MetaMembers(v)
	if err != nil {
		return nil, false, err
	}
	members = map[string]Member{}
	for _, row := range rows {
		m := Member{ID: row.GetId(), Address: row.GetClientAddress(), Flags: row.GetAccessFlags()}
		if m.ID == w.cfg.Self {
			m.Flags = w.cfg.Flags
		}
		members[m.ID] = m
	}
	cluster, err := state.ClusterRow(v)
	return members, cluster.GetKeys() > 0, err
}

// merge completes the rows with the responses, and updates what this server enforces.
func (w *Watcher) merge(rows map[string]Member) []Member {
	w.mu.Lock()
	defer w.mu.Unlock()
	var requiresKeys, followsMinIO bool
	for id, m := range w.responses {
		row, isMember := rows[id]
		if row.Flags != nil {
			delete(w.responses, id)
			continue
		}
		m.IsRemoved = !isMember
		rows[id] = m
		requiresKeys = requiresKeys || m.Flags.GetRequireKeys() == pb.AccessFlags_ON
		followsMinIO = followsMinIO || m.Flags.GetMinioAccess() == pb.AccessFlags_ON
	}
	w.requiresKeys.Store(requiresKeys)
	w.followsMinIO.Store(followsMinIO)
	maps.DeleteFunc(rows, func(_ string, m Member) bool { return m.Flags == nil })
	return slices.SortedFunc(maps.Values(rows), func(x, y Member) int { return strings.Compare(x.ID, y.ID) })
}

// ask records the flags of m. Without a response, its last one stays valid.
func (w *Watcher) ask(ctx context.Context, m Member, hasKeys bool) {
	var list pb.MemberListAnswer
	err := w.cfg.Call(ctx, m.Address, protocol.PathMemberList, &pb.MemberListRequest{Level: pb.Level_LEVEL_STALE}, &list)
	if err != nil || list.GetAnsweredBy() != m.ID {
		return
	}
	m.Flags = list.GetAccessFlags()
	if m.Flags == nil && canInferFlags(&list) {
		// A server without TLS never warns of optional keys. If this one accepts plain clients, so may the other.
		m.HidesRequireKeys = !hasKeys || w.cfg.Flags.GetAcceptsPlain()
		m.Flags = w.inferFlags(ctx, m)
	}
	if m.Flags != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.responses[m.ID] = m
	}
}

// canInferFlags reports whether the responding server runs release 0.6, and has caught up with its own join.
func canInferFlags(list *pb.MemberListAnswer) bool {
	isOwnRow := func(m *pb.MetaMember) bool { return m.GetId() == list.GetAnsweredBy() && m.GetClientAddress() != "" }
	return list.GetSupportedLevel() > 0 && slices.ContainsFunc(list.GetMembers(), isOwnRow)
}

// inferFlags derives the flags of release 0.6, which does not name them, from its responses; nil if it gives none. It
// requires keys if the cluster has some, and it does not warn that they are optional.
func (w *Watcher) inferFlags(ctx context.Context, m Member) *pb.AccessFlags {
	flags := &pb.AccessFlags{AcceptsPlain: w.cfg.Flags.GetAcceptsPlain()}
	var ticket pb.KeyTicketAnswer
	if w.cfg.Call(ctx, m.Address, protocol.PathKeyTicket, &pb.KeyTicketRequest{}, &ticket) != nil {
		return nil
	}
	if ticket.GetMinioAccess() {
		flags.MinioAccess = pb.AccessFlags_ON
	}
	if m.HidesRequireKeys {
		return flags
	}
	var found pb.FindingsAnswer
	if w.cfg.Call(ctx, m.Address, protocol.PathFindings, &pb.FindingsRequest{Level: pb.Level_LEVEL_STALE}, &found) != nil {
		return nil
	}
	if !slices.ContainsFunc(found.GetFindings(), advice.KeysNotRequired.Is) {
		flags.RequireKeys = pb.AccessFlags_ON
	}
	return flags
}
