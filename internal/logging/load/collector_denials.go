package load

import (
	"hash/maphash"
	"slices"
	"strings"
	"time"
	"unique"
)

// HiddenDenial ends the error of a client that a bucket policy denies, and that must not learn the statement. Its
// gateway does not learn it either, so the leader adds the statement to the trace line.
const HiddenDenial = "the bucket's policy denies it"

const (
	// maxDenials bounds one generation of denials, and maxStatements the statements of one denial.
	maxDenials    = 1 << 15
	maxStatements = 4
)

// denials holds the deciding statements of recent refusals, by a hash of the error message and the client's address.
// Requests that differ only in another condition key may have several.
type denials struct {
	current, previous map[uint64][]unique.Handle[string]
	rotated           time.Time
}

var denialSeed = maphash.MakeSeed()

func hashDenial(message, address string) uint64 {
	return maphash.Comparable(denialSeed, [2]string{message, address})
}

// NoteDenial records the reason that HiddenDenial replaces in a message, if a trace runs.
func (c *Collector) NoteDenial(message, address, reason string, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.traces) == 0 {
		return
	}
	d := &c.denials
	if age := now.Sub(d.rotated); age > reportTimeout || len(d.current) >= maxDenials {
		d.previous, d.current, d.rotated = d.current, map[uint64][]unique.Handle[string]{}, now
		if age > 2*reportTimeout {
			d.previous = nil
		}
	}
	hash, interned := hashDenial(redact(message, maxText), address), unique.Make(reason)
	if known := d.current[hash]; len(known) < maxStatements && !slices.Contains(known, interned) {
		d.current[hash] = append(known, interned)
	}
}

// explain returns message with the deciding statement in place of HiddenDenial, if it is known.
func (d *denials) explain(message, address string) string {
	start, isHidden := strings.CutSuffix(message, HiddenDenial)
	if !isHidden {
		return message
	}
	var reasons []string
	hash := hashDenial(message, address)
	for _, reason := range slices.Concat(d.current[hash], d.previous[hash]) {
		if !slices.Contains(reasons, reason.Value()) {
			reasons = append(reasons, reason.Value())
		}
	}
	if len(reasons) == 0 {
		return message
	}
	return start + strings.Join(reasons, ", or ")
}
