package report

import (
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Explanation is what `ashlar explain -o json` prints.
type Explanation struct {
	Hash string `json:"hash"`
	// Phase is "none", "live", "unreferenced" or "condemned".
	Phase      string `json:"phase"`
	References uint64 `json:"references"`
	// Redundancy is how many copies the block should have. ReferencesByRedundancy[r]
	// counts the references that ask for r copies, and [0] those that ask for the
	// cluster's default. It is empty if all ask for the default.
	Redundancy             uint32   `json:"redundancy"`
	ReferencesByRedundancy []uint64 `json:"references_by_redundancy,omitempty"`
	// Code, Stripes and Strength are as in client.BlockStat.
	Code     client.Code     `json:"code,omitempty"`
	Stripes  []client.Stripe `json:"stripes,omitempty"`
	Strength int             `json:"strength,omitempty"`

	Floor      string `json:"floor"`
	PlainSize  uint32 `json:"plain_size"`
	StoredSize uint32 `json:"stored_size"`
	Copies     []Copy `json:"copies"`
	// Drops lists the surplus copies that nodes must delete. Each Version is a bound: only files of the block with a
	// lower version are deleted.
	Drops []Copy `json:"drops"`
	// Pending lists the nodes that have not confirmed the deletion yet.
	Pending []uint32 `json:"pending"`
	Wanted  []uint32 `json:"wanted"`
	Holders []Holder `json:"holders"`
	// HoldersCut is set if the list of references is truncated, because the search did not read every row or found too
	// many.
	HoldersCut  bool   `json:"holders_cut"`
	RowsScanned uint64 `json:"rows_scanned"`
	Work        []Work `json:"work"`
	// InFlight lists the nodes that are running a background task for this block, and SilentNodes the nodes that do
	// not respond.
	InFlight    []uint32 `json:"in_flight"`
	SilentNodes []uint32 `json:"silent_nodes"`
	WaitsFor    string   `json:"waits_for"`
	Version     string   `json:"version"`
}

// Copy is one node's replica of a block, with the log version at which the metadata recorded or dropped it.
type Copy struct {
	Node    uint32 `json:"node"`
	Version string `json:"version"`
	Trusted bool   `json:"trusted"`
}

// Holder is something that refers to a block. Kind is "object", "upload" or "ended
// object".
type Holder struct {
	Kind       string `json:"kind"`
	Bucket     string `json:"bucket,omitempty"`
	Name       string `json:"name,omitempty"`
	Version    string `json:"version,omitempty"`
	VersionID  string `json:"version_id,omitempty"`
	References uint64 `json:"references"`
}

// Work is one background task that the leader has scheduled.
type Work struct {
	Class    string `json:"class"`
	Lane     uint32 `json:"lane"`
	Hash     string `json:"hash"`
	Attempts uint32 `json:"attempts"`
	// Cause is the kind of the last failure; empty if there was none.
	Cause     string `json:"cause,omitempty"`
	Detail    string `json:"detail,omitempty"`
	DueUnixMs int64  `json:"due_unix_ms"`
}

// StateText reports how many times a task has failed, and when it will be retried.
func (w Work) StateText(now time.Time) string {
	var parts []string
	if w.Attempts > 0 {
		parts = append(parts, fmt.Sprintf("failed %d times, last %s", w.Attempts, w.Cause))
	}
	if due := time.UnixMilli(w.DueUnixMs); due.After(now) {
		parts = append(parts, "due in "+due.Sub(now).Round(time.Second).String())
	} else {
		parts = append(parts, "due")
	}
	return strings.Join(parts, ", ")
}

// Waiting describes work of one class and lane that waits for the same reason. A lane is a queue within a class:
// for deletes, for example, there is one lane for each node.
type Waiting struct {
	Class   string `json:"class"`
	Lane    uint32 `json:"lane"`
	Count   uint32 `json:"count"`
	AtLeast bool   `json:"at_least"`
	Why     string `json:"why"`
}

// Plan is what `ashlar gc plan -o json` prints.
type Plan struct {
	Steps         []string  `json:"steps"`
	MoreSteps     uint32    `json:"more_steps"`
	Waiting       []Waiting `json:"waiting"`
	NextDueUnixMs int64     `json:"next_due_unix_ms"`
}

// WorkSettings are the settings of background work.
type WorkSettings struct {
	Paused             []string `json:"paused"`
	TranquilityPercent uint32   `json:"tranquility_percent"`
	GraceMs            uint64   `json:"grace_ms"`
	OrdersPerNode      uint32   `json:"orders_per_node"`
	// AuditKeepRows is the maximum number of rows in the audit log.
	AuditKeepRows uint32 `json:"audit_keep_rows"`
	// A node that is unresponsive for DownAfterMs is down. After AwayAfterMs its blocks are re-replicated on other
	// nodes. AutoLayout adds joining nodes to the layout.
	DownAfterMs uint64 `json:"down_after_ms"`
	AwayAfterMs uint64 `json:"away_after_ms"`
	AutoLayout  bool   `json:"auto_layout"`
	// CodeAfterMs is the delay before a block is erasure coded. RecodeWithinMs is how long a stripe with only a few
	// unreferenced blocks is kept before it is re-encoded.
	CodeAfterMs    uint64 `json:"code_after_ms"`
	RecodeWithinMs uint64 `json:"recode_within_ms"`
	// NeverYields says that background work does not yield to client requests.
	NeverYields bool `json:"never_yields,omitempty"`
}

// Classes are the names of the classes of background work, by number. Number 0 is not used. "names", "lifecycle"
// and "convert" can only be paused. "names" means emptying the trash, lifecycle rules, and those prefix jobs that
// began before the metadata was restored.
var Classes = []string{
	"", "redundancy", "move", "delete", "condemn", "reap", "scrub", "names",
	"lifecycle", "code", "rebuild", "recode", "seal", "convert",
}

// ClassName returns the name of class n.
func ClassName(n uint32) string {
	if n > 0 && int(n) < len(Classes) {
		return Classes[n]
	}
	return fmt.Sprintf("class-%d", n)
}

// ParseClass returns the number of a class. An unknown name is InvalidArgument.
func ParseClass(word string) (uint32, error) {
	for n, c := range Classes {
		if n > 0 && c == word {
			return uint32(n), nil
		}
	}
	return 0, protocol.Errorf(protocol.InvalidArgument,
		"there is no class %s; the classes are redundancy, move, delete, condemn, reap, scrub, code, rebuild, recode and seal", protocol.Quote(word))
}

// ExplanationOf converts a response from the wire format.
func ExplanationOf(a *pb.ExplainAnswer) Explanation {
	b := a.GetBlock()
	e := Explanation{
		Hash: hex.EncodeToString(b.GetHash()), Phase: b.GetPhase(), References: b.GetReferences(), Floor: versionText(b.GetFloor()),
		PlainSize: b.GetPlainSize(), StoredSize: b.GetStoredSize(), Copies: copiesOf(b.GetCopies()), Drops: copiesOf(b.GetDrops()),
		Pending: append([]uint32{}, b.GetPending()...), Wanted: append([]uint32{}, b.GetWanted()...),
		Holders: []Holder{}, HoldersCut: a.GetCut(), RowsScanned: a.GetRowsScanned(),
		Work: WorkOf(a.GetWork()), InFlight: append([]uint32{}, a.GetInFlight()...),
		SilentNodes: append([]uint32{}, a.GetSilentNodes()...), WaitsFor: a.GetWaitsFor(),
		Version: versionText(b.GetVersion()), Redundancy: b.GetRedundancy(), ReferencesByRedundancy: b.GetReferencesByRedundancy(),
		Code: client.Code(b.GetCode()), Stripes: client.StripesFromWire(b.GetStripes()), Strength: int(b.GetStrength()),
	}
	for _, h := range a.GetHolders() {
		holder := Holder{Kind: h.GetKind(), Bucket: h.GetBucket(), Name: h.GetName(), VersionID: h.GetVersionId(), References: h.GetReferences()}
		if h.GetVersion() != nil {
			holder.Version = versionText(h.GetVersion())
		}
		e.Holders = append(e.Holders, holder)
	}
	return e
}

func copiesOf(list []*pb.BlockCopy) []Copy {
	out := []Copy{}
	for _, c := range list {
		out = append(out, Copy{Node: c.GetNode(), Version: versionText(c.GetVersion()), Trusted: c.GetTrusted()})
	}
	return out
}

// WorkOf converts rows from the wire format.
func WorkOf(rows []*pb.WorkRow) []Work {
	out := make([]Work, 0, len(rows))
	for _, r := range rows {
		w := Work{
			Class: ClassName(r.GetClass()), Lane: r.GetLane(), Hash: hex.EncodeToString(r.GetHash()), Attempts: r.GetAttempts(),
			Detail: r.GetDetail(), DueUnixMs: r.GetDueUnixMs(),
		}
		if r.GetCause() != 0 {
			w.Cause = protocol.Kind(r.GetCause()).String()
		}
		out = append(out, w)
	}
	return out
}

// PlanOf converts a plan from the wire format.
func PlanOf(a *pb.WorkPlanAnswer) Plan {
	p := Plan{Steps: append([]string{}, a.GetSteps()...), MoreSteps: a.GetMore(), NextDueUnixMs: a.GetNextDueUnixMs(), Waiting: []Waiting{}}
	for _, w := range a.GetWaiting() {
		p.Waiting = append(p.Waiting, Waiting{
			Class: ClassName(w.GetClass()), Lane: w.GetLane(), Count: w.GetCount(), AtLeast: w.GetAtLeast(), Why: w.GetWhy(),
		})
	}
	return p
}

// WorkSettingsOf converts settings from the wire format.
func WorkSettingsOf(s *pb.WorkSettings) WorkSettings {
	return WorkSettings{
		Paused: pausedClasses(s.GetPausedClasses()), TranquilityPercent: s.GetTranquilityPercent(),
		GraceMs: s.GetGraceMs(), OrdersPerNode: s.GetOrdersPerNode(),
		AuditKeepRows: s.GetAuditKeepRows(),
		DownAfterMs:   s.GetDownAfterMs(), AwayAfterMs: s.GetAwayAfterMs(), AutoLayout: s.GetAutoLayout(),
		CodeAfterMs: s.GetCodeAfterMs(), RecodeWithinMs: s.GetRecodeWithinMs(), NeverYields: s.GetNeverYields(),
	}
}

// pausedClasses returns the names of the classes whose bits are set.
func pausedClasses(classes uint32) []string {
	out := []string{}
	for n, class := range Classes {
		if n > 0 && classes>>n&1 == 1 {
			out = append(out, class)
		}
	}
	return out
}
