package s3

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"math/bits"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

// A version that is missing here may be new at the source, or a client may have deleted it here. To tell the two apart
// without a list of all versions, each run that gets through its listing stores a census: how many imported versions it has
// left here. A version that is newer than all of those is new. An older one may be new too, because it was written during
// that run, or has failed in it. So it is copied if the versions of the census are all still here.
//
// A census counts by age, so that the expiry of old versions casts no doubt on recent ones. Its clock only sorts versions
// into groups, and may be wrong.

const (
	// ageGroups is the number of groups of a census. Each spans twice as many minutes as the one before.
	ageGroups = 28
	// maxCensusBytes bounds the censuses in importMemory. Those of the prefixes that were imported longest ago make way.
	maxCensusBytes = 2 << 10
)

// census counts the imported versions and delete markers under one prefix. Its times are Unix milliseconds.
type census struct {
	// Place is a hash of the prefix.
	Place string `json:"place"`
	// Taken is the time from which ages are measured, and Newest the highest date of a counted version.
	Taken  int64            `json:"taken"`
	Newest int64            `json:"newest"`
	Counts [ageGroups]int64 `json:"counts"`
}

func (c *census) groupOf(v remote.Version) int {
	minutes := max(c.Taken-importedDate(v), 0) / time.Minute.Milliseconds()
	return min(bits.Len64(uint64(minutes)), ageGroups-1)
}

func (c *census) add(v remote.Version, n int64) {
	c.Counts[c.groupOf(v)] += n
	c.Newest = max(c.Newest, importedDate(v))
}

// mayHave reports whether c may have counted v.
func (c *census) mayHave(v remote.Version) bool {
	return importedDate(v) <= c.Newest && c.Counts[c.groupOf(v)] > 0
}

// censusTaker compares a run's listing with the last census, and takes the next one. A nil censusTaker doubts nothing.
type censusTaker struct {
	mu         sync.Mutex
	last, next census
	// found counts the listed versions that last may have, by its groups.
	found [ageGroups]int64
	// waiting are the names that lack a version which last may have. They are imported when found is complete. hasDropped
	// means that there were more than maxNotedNames.
	waiting    []*namePlan
	hasDropped bool
}

// beginCensus sets b.census, except for a run that covers only a part of its prefix, or that clients cannot precede.
func (b *bucketImport) beginCensus() {
	if b.Verify || b.Move != nil || b.BeforeName != nil || b.place.After != "" {
		return
	}
	hash := sha256.Sum256([]byte(b.place.Prefix))
	b.census = &censusTaker{next: census{Place: hex.EncodeToString(hash[:6]), Taken: time.Now().UnixMilli()}}
	for _, c := range b.memory.Censuses {
		if c.Place == b.census.next.Place && !b.Overwrite {
			b.census.last = c
		}
	}
}

func (t *censusTaker) noteListed(ours []ownVersion) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, o := range ours {
		if !o.imported || o.describe().IsHiding() {
			continue
		}
		t.next.add(o.Version, 1)
		if t.last.mayHave(o.Version) {
			t.found[t.last.groupOf(o.Version)]++
		}
	}
}

// note counts a version that this run has added (1) or removed (-1). Like noteListed, it ignores the delete markers that hide
// an object, which a source has if it is itself a copy.
func (t *censusTaker) note(v remote.Version, n int64) {
	isHiding := ownVersion{Version: v, imported: true}.describe().IsHiding()
	if t != nil && !isHiding {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.next.add(v, n)
	}
}

func (t *censusTaker) noteCopied(v remote.Version, p *namePlan) {
	t.note(v, 1)
	if importedID(v) == protocol.NullVersionID && p.null != nil {
		t.note(p.null.Version, -1)
	}
}

// postpone reports whether the import of a name must wait for the end of the listing.
func (t *censusTaker) postpone(p *namePlan) bool {
	if t == nil || !slices.ContainsFunc(slices.Concat(p.late, p.missing), t.last.mayHave) {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waiting) < maxNotedNames {
		t.waiting = append(t.waiting, p)
	} else {
		t.hasDropped = true
	}
	return true
}

// seemsDeleted reports whether a version that is missing here may have been here. The listing must have ended, unless
// postpone has let the version's name pass.
func (t *censusTaker) seemsDeleted(v remote.Version) bool {
	if t == nil || !t.last.mayHave(v) {
		return false
	}
	group := t.last.groupOf(v)
	return t.found[group] < t.last.Counts[group]
}

// withholdDeleted takes the versions that clients may have deleted out of p, and returns them. They stay in the census, so
// that later runs withhold them too.
func (t *censusTaker) withholdDeleted(p *namePlan) (withheld []remote.Version) {
	for _, v := range slices.Concat(p.late, p.missing) {
		if t.seemsDeleted(v) {
			t.note(v, 1)
			withheld = append(withheld, v)
		}
	}
	if p.conflict { // A conflict keeps them out, and has a report of its own.
		return nil
	}
	p.late, p.missing = slices.DeleteFunc(p.late, t.seemsDeleted), slices.DeleteFunc(p.missing, t.seemsDeleted)
	return withheld
}

// bringPostponed imports the names that have waited for the end of the listing.
func (b *bucketImport) bringPostponed(ctx context.Context) error {
	if b.census == nil {
		return nil
	}
	work := b.newNameGroup(ctx)
	for _, p := range b.census.waiting {
		work.start(func(ctx context.Context) error {
			for _, v := range b.census.withholdDeleted(p) {
				b.lose(v, "it is not copied, because versions of its age were deleted here after the last import, and it may be one of them; --overwrite copies it")
			}
			return b.bringName(ctx, p)
		})
	}
	if b.census.hasDropped {
		b.lose(remote.Version{}, "more than %d objects lack versions that are older than the last import, and only those are handled; "+
			"import again, or with --overwrite if no client has deleted objects here", maxNotedNames)
	}
	return work.wait()
}

// storeCensus replaces the census of the run's prefix.
func (b *bucketImport) storeCensus(ctx context.Context) error {
	t := b.census
	if t == nil || !b.writes() {
		return nil
	}
	if t.hasDropped && t.lacksVersions() { // The next census would forget the deletions among the dropped names.
		return nil
	}
	all := slices.DeleteFunc(b.memory.Censuses, func(c census) bool { return c.Place == t.next.Place })
	for all = append(all, t.next); ; all = all[1:] {
		encoded, err := json.Marshal(all)
		if err != nil {
			return err
		}
		if len(encoded) <= maxCensusBytes {
			b.memory.Censuses = all
			return b.remember(ctx)
		}
	}
}

// lacksVersions reports whether some version of the last census is gone.
func (t *censusTaker) lacksVersions() bool {
	for group, counted := range t.last.Counts {
		if t.found[group] < counted {
			return true
		}
	}
	return false
}
