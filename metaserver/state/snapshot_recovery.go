package state

import (
	"github.com/ashlar/ashlar/internal/dated"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// Recovered metadata lacks the changes that followed its backup. Neither the trash nor the versions can tell what a bucket held
// between its last known change and the recovery, so those times are a gap (version_gaps.go) of every bucket.

// noteChangeDate runs after each command that has changed the metadata.
func (a *applier) noteChangeDate() {
	keepsHistory := a.cluster.VersioningUsed || len(a.cluster.Past.GetDates()) > 0
	if a.level() < dated.Level || !keepsHistory {
		return
	}
	past := a.ensurePast()
	past.ChangedUnixMs = a.nowUnixMs
	if a.asked.request != Leader {
		past.RequestedUnixMs = a.nowUnixMs
	}
}

// noteLostTimes records the gap of the recovery that the running command completes.
func (a *applier) noteLostTimes(isLossless bool) {
	past := a.cluster.Past
	if past.GetChangedUnixMs() == 0 {
		return
	}
	from := past.ChangedUnixMs
	if a.cluster.Met != nil {
		from = past.RequestedUnixMs // The leader has worked on rolled-back metadata until a node showed it a newer version.
	}
	past.LostIfRefuted = addGap(nil, record.VersionGap_RECOVERED, from, a.nowUnixMs)
	if !isLossless {
		a.confirmLostTimes()
	}
}

// confirmLostTimes makes the gap of the last recovery count.
func (a *applier) confirmLostTimes() {
	past := a.cluster.Past
	for _, g := range past.GetLostIfRefuted() {
		past.Lost, past.LostIfRefuted = mergeGap(past.Lost, g), nil
	}
}

// listLostTimes returns the gaps of recoveries, for dates that are rounded down to a multiple of unitMs.
func listLostTimes(c *record.Cluster, unitMs int64) (gaps gapList) {
	unit := unitMs / 1000
	for _, g := range c.Past.GetLost() {
		gaps = append(gaps, &record.VersionGap{Cause: g.Cause, First: g.First, Last: g.Last - g.Last%unit + unit - 1})
	}
	return gaps
}
