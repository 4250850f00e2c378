package state

import (
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// Recovered metadata lacks the changes that followed its backup. Neither the trash nor the versions can tell what a bucket held
// between its last known change and the recovery, so those times are a gap (version_gaps.go) of every bucket.

// noteChangeDate runs after each command. before is the log version before the command.
func (a *applier) noteChangeDate(before protocol.Version) {
	changesHistory := a.needsDate || a.datesVersions
	isOfClient := changesHistory && a.asked.request != Leader
	a.datesVersions = false
	keepsHistory := a.cluster.VersioningUsed || len(a.cluster.Past.GetDates()) > 0
	if a.level() < pointintime.Level || !keepsHistory || a.version() == before || a.nowUnixMs == 0 {
		return
	}
	past := a.ensurePast()
	past.ChangedUnixMs = a.nowUnixMs
	if isOfClient || past.RequestedUnixMs == 0 {
		past.RequestedUnixMs = a.nowUnixMs
	}
}

// noteLostTimes records the gap of the recovery that the running command completes.
func (a *applier) noteLostTimes(q *record.StartGeneration) {
	past := a.cluster.Past
	if past.GetChangedUnixMs() == 0 {
		return
	}
	from := past.ChangedUnixMs
	if q.HasRun || a.cluster.Met != nil {
		from = past.RequestedUnixMs // The servers' own changes since the rollback say nothing about when it was.
	}
	past.LostIfRefuted = addGap(nil, record.VersionGap_RECOVERED, from, a.nowUnixMs)
	if !q.Lossless {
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
