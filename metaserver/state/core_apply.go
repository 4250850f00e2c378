package state

import (
	"cmp"
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// applier runs one log entry. Each command is a method of it, which first reads and
// decides, then changes rows. So a refused command changes nothing.
type applier struct {
	tx
	m       *Machine
	cluster *record.Cluster
	// promisedRows is how many rows the running command has reserved for later changes, out of the limit on rows that
	// one log entry may touch (object_parttable.go).
	promisedRows int
	// dirty lists the nodes whose rows the entry must write, as indexes of m.nodes.
	dirty []int
	// nowUnixMs is the wall clock time of the command's proposer. Most rows store it only for display. Object locks,
	// lifecycle rules and join tokens also depend on it, but combine it with the monotonic elapsed time in the log
	// (core_elapsed.go), so a wrong clock cannot shorten a retention or prolong a token.
	nowUnixMs int64
	// asked says which request and session the command came from. audited is the version
	// and sequence of the last audit row that the entry has written.
	asked   asked
	audited audited
	// removed has the object versions that the running command has deleted, for the audit.
	removed []*pb.AuditRow
	// needsDate is set if the running command has changed a bucket with a trash, so the date-to-version index for
	// point-in-time reads needs an update (snapshot_dates.go).
	needsDate bool
	// datesVersions is set if the running command has changed a bucket with versioning (snapshot_recovery.go).
	datesVersions bool
	// keepsNullVersions is set during a step of a restore, which only adds versions even while versioning is suspended.
	keepsNullVersions bool
	// usageChanges has each bucket whose usage the entry has changed.
	usageChanges []usageChange
	// charges has the buckets that may have changed since storeOwnerUsage last ran, as they were then.
	charges []bucketCharge
	// index and term are those of the log entry.
	index, term uint64
}

// Apply runs the commands of one log entry and returns a result for each. It writes their
// changes, with the applied index and term, as one atomic batch. If the entry was applied
// before, Apply returns nil, nil.
//
// An entry or command that this build cannot decode gets an error result, the same on every
// replica, and the applied index still advances. Apply returns an error if the table fails,
// an invariant is broken or the replicas' digests differ ([ErrDiverged]). Then nothing was
// written and the replica must stop.
func (m *Machine) Apply(index, term uint64, entry []byte) ([]*record.Result, error) {
	if m.failed != nil {
		return nil, m.failed
	}
	if index <= m.cluster.AppliedIndex {
		return nil, nil
	}
	a := &applier{tx: tx{base: m.table, buffers: m.buffers.takeEmpty()}, m: m, cluster: m.cluster, index: index, term: term}
	results := a.runEntry(entry)
	a.noteError(guardKnownLevel(a.cluster))
	if err := a.writeEntry(index, term); err != nil {
		m.failed = fmt.Errorf("state: entry %d: %w", index, err)
		m.written = nil
		return nil, m.failed
	}
	m.written, _, _ = a.Get(keyCluster())
	m.buffers = a.buffers
	return results, nil
}

func (a *applier) runEntry(data []byte) []*record.Result {
	if len(data) > protocol.MaxEntrySize {
		return []*record.Result{a.refuse(protocol.TooLarge, "an entry must have at most %d bytes; this one has %d", protocol.MaxEntrySize, len(data))}
	}
	level := a.level()
	commands, err := decodeCommands(data, level)
	if err != nil {
		return []*record.Result{a.refuse(protocol.Unsupported, "the entry cannot be decoded: %v", err)}
	}
	results := make([]*record.Result, len(commands))
	for i := range results {
		if a.level() != level {
			// The feature level has risen, so decode the remaining commands again with that level's fields. If such a
			// field is malformed, they run as first decoded: it is too late to refuse the whole entry.
			level = a.level()
			if again, err := decodeCommands(data, level); err == nil {
				commands = again
			}
		}
		results[i] = a.runCommand(commands[i])
	}
	return results
}

// decodeCommands decodes a log entry's commands, dropping all fields introduced after the given feature level. A
// command therefore cannot use or reject such a field. This is required because an older release ignores the field, and
// all replicas must behave alike.
func decodeCommands(data []byte, level uint32) ([]*record.Command, error) {
	var e record.Entry
	data = wrapIrregularGrants(data, grantsInEntry)
	if level < 5 {
		data = wrapLimits(data, identityInEntry)
	}
	err := e.UnmarshalAtLevel(data, level)
	for _, c := range e.Commands {
		unwrapGrantsOfCommand(c)
		if level < 5 {
			unwrapLimits(c.GetPutStandbyKey().GetRow())
		}
	}
	return e.Commands, err
}

// runCommand runs one command, or returns Busy if the command might exceed the limit on rows that one log entry may
// touch. Busy is not stored in the client's session, so the client may retry the same request.
func (a *applier) runCommand(c *record.Command) *record.Result {
	if c.GetBootstrap() == nil && a.version().IsZero() {
		return a.refuse(protocol.Unavailable, "the cluster is not bootstrapped yet")
	}
	k := findCommand(c)
	if k == nil {
		return a.refuseWith(unknownCommandError())
	}
	// Check the feature level first: below it, decoding may have dropped fields that validation requires.
	level, evenRolledBack := k.runConditions(c)
	if err := a.guardLevel(level); err != nil {
		return a.refuseWith(err)
	}
	if err := k.checkForm(c); err != nil {
		return a.refuseWith(err)
	}
	if err := a.guardNames(k, c); err != nil {
		return a.refuseWith(err)
	}
	if err := a.guardKeyIDs(c); err != nil {
		return a.refuseWith(err)
	}
	if err := a.guardKeyRights(c); err != nil {
		return a.refuseWith(err)
	}
	if err := cmp.Or(a.guardSecondSite(c), a.guardIdentities(c), a.guardEncryptionSetting(c), a.guardWebsiteSetting(c), a.guardFirstCopySetting(c)); err != nil {
		return a.refuseWith(err)
	}
	if err := a.guardLeadership(c); err != nil {
		return a.refuseWith(err)
	}
	if err := a.guardKey(c); err != nil {
		return a.refuseWith(err)
	}
	if err := a.guardAccess(c); err != nil {
		return a.refuseWith(err)
	}
	if err := a.guardAccessCheck(c); err != nil {
		return a.refuseWith(err)
	}
	if err := cmp.Or(a.guardPublished(c), a.guardUnfinishedFork(c)); err != nil {
		return a.refuseWith(err)
	}
	if a.countRows()+len(a.dirty)+k.estimateRows(c)+a.rowsOfVersions()+protocol.SessionWindow > protocol.MaxEntryRows {
		return a.refuse(protocol.Busy, "the log entry is full; send the request again")
	}
	if a.cluster.Met != nil && !evenRolledBack {
		return a.refuseRolledBack()
	}
	a.countTime(c)
	a.nowUnixMs, a.asked = c.NowUnixMs, a.askedBy(c)
	before := a.version()
	result := k.run(a, c)
	a.noteChangeDate(before)
	a.noteDate(before)
	a.auditRemoved()
	// If this command has just raised the feature level to 2, start counting elapsed time in the log. For any other
	// command, this call adds no time.
	a.countTime(c)
	a.endWalkedSweep()
	return result
}

// writeEntry writes all changes of the entry as one batch.
func (a *applier) writeEntry(index, term uint64) error {
	a.storeUsage()
	for _, i := range a.dirty {
		a.store(keyNode(uint32(i+1)), a.m.nodes[i])
	}
	if a.err != nil {
		return a.err
	}
	beforeIndex, beforeTerm := a.cluster.AppliedIndex, a.cluster.AppliedTerm
	a.cluster.AppliedIndex, a.cluster.AppliedTerm = index, term
	a.store(keyCluster(), a.cluster)
	a.cluster.Digest = a.digestChanges()
	a.store(keyCluster(), a.cluster)
	if a.err == nil {
		a.err = a.m.table.Write(a.sortedMutations())
	}
	if a.err != nil {
		a.cluster.AppliedIndex, a.cluster.AppliedTerm = beforeIndex, beforeTerm
	}
	return a.err
}

// digestChanges returns the BLAKE3-256 hash of the entry's changes in canonical form. Among
// them is the cluster's row, which still holds the previous digest.
func (a *applier) digestChanges() []byte {
	a.m.canonical = a.appendCanonical(a.m.canonical[:0])
	sum := protocol.HashOf(a.m.canonical)
	return sum[:]
}

// version returns the most recently allocated log version. A command that changes state allocates the next one with
// takeVersion.
func (a *applier) version() protocol.Version { return PresentVersion(a.cluster) }

func (a *applier) takeVersion() protocol.Version {
	a.cluster.Counter++
	return a.version()
}

// success returns a result that carries only the current version.
func (a *applier) success() *record.Result { return &record.Result{Version: VersionToPB(a.version())} }

func (a *applier) refuse(kind protocol.Kind, format string, args ...any) *record.Result {
	return &record.Result{Kind: uint32(kind), Detail: fmt.Sprintf(format, args...), Version: VersionToPB(a.version())}
}

func (a *applier) refuseWith(err error) *record.Result {
	e := protocol.AsError(err)
	return &record.Result{Kind: uint32(e.Kind), Detail: e.Detail, Version: VersionToPB(a.version())}
}
