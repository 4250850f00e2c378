package movein

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/text"
)

// leastRoom stays free on each drive even with the choice anyway. A full metaserver could not record the choice to free.
const leastRoom = 16 << 20

var errShortOfSpace = errors.New("the rest of the copy may not fit")

// checkSpace lets the copy go on if the rest fits, or if the operator has chosen what to do about that. So the move does not take
// the space that clients need.
func (r *run) checkSpace(ctx context.Context) (err error) {
	rec := r.record
	wantsFree := strings.HasPrefix(r.choice, "free-") && !rec.FreesOnTheWay
	if rec.Total != nil && !wantsFree && !r.hasFilled && !r.isShortOfSpace() {
		return nil
	}
	if r.census == nil {
		r.show(movestatus.Counting)
	}
	if r.census == nil || time.Now().After(r.census.validUntil) {
		if r.census, err = r.count(ctx); err != nil {
			return err
		}
	}
	c, v := r.census, r.measureVolume(measureOverhead)
	ignoresSpace := rec.IgnoresSpace && !r.hasFilled
	switch {
	case wantsFree && r.choice == r.freeChoice() && c.canFree():
		rec.FreesOnTheWay = true
	case rec.FreesOnTheWay, ignoresSpace, c.whole == 0, v.findShortfall(c.whole, c.width()) == 0:
	default:
		return r.blockForSpace(v, measureVolume(r.cfg.Source.Folders, reserveWhileFreeing, measureOverhead))
	}
	rec.setTotal(rec.Passed.Size.plus(c.rest))
	rec.Expansion = float64(c.whole) / max(c.rest.weight(), 1)
	if err := rec.save(ctx, r.client); err != nil {
		return err
	}
	r.hasFilled = false
	if wantsFree {
		r.choice = ""
	}
	return nil
}

func (d *demand) canFree() bool { return d.link == "" && d.freeable > 0 }

// mayOfferFree needs no count, because the choice causes one.
func (r *run) mayOfferFree() bool {
	hasLooked := r.redundancy.Copies > 0
	return hasLooked && !r.record.FreesOnTheWay && (r.lastCensus == nil || r.lastCensus.canFree())
}

// findUnreadable returns what the last count has found.
func (r *run) findUnreadable() losses {
	if r.lastCensus == nil {
		return losses{}
	}
	return r.lastCensus.unreadable
}

// isShortOfSpace reports whether clients have taken the space for the rest. It is more lenient than checkSpace, so that a close
// call does not cause a count after each batch.
func (r *run) isShortOfSpace() bool {
	rec := r.record
	if rec.FreesOnTheWay || rec.IgnoresSpace && r.measureFree() >= int64(r.redundancy.width())*leastRoom {
		return false
	}
	rest := rec.Total.minus(rec.Passed.Size).weight() * rec.Expansion
	v := r.measureVolume(func(string) int64 { return spacePerDrive + spacePerDrive/8 })
	return rest > 0 && v.findShortfall(int64(rest), r.redundancy.width()) > 0
}

// mayBeFull reports whether a lack of space can explain that an attempt has failed.
func (r *run) mayBeFull() bool {
	rec := r.record
	if rec.Total == nil || rec.FreesOnTheWay || r.redundancy.Copies == 0 {
		return false
	}
	return r.measureFree() < rec.Total.minus(rec.Passed.Size).Bytes*int64(r.redundancy.Copies)
}

// freeChoice is the choice to free on the way. It ends when MinIO runs again, when freeing stops, and when other items cannot
// be copied than the offer has named.
func (r *run) freeChoice() string {
	facts := []any{r.store.Layout().ID, r.record.Seen.LastStart, r.drives()}
	if unreadable := r.findUnreadable(); r.record.FreeingStops > 0 || unreadable.count > 0 {
		facts = append(facts, r.record.FreeingStops, unreadable.sum)
	}
	return choiceFor("free", facts...)
}

// keepOriginalsChoice is the choice to go on without freeing.
func (r *run) keepOriginalsChoice() string {
	if r.record.FreeingStops > 0 {
		return choiceFor("keep", r.client.Cluster(), "originals", r.record.FreeingStops)
	}
	return choiceFor("keep", r.client.Cluster(), "originals")
}

// blockForSpace offers to free on the way even if the move may then lack space, because only that makes deletes gain any.
func (r *run) blockForSpace(v, whileFreeing volume) *blockage {
	c := r.census
	missing, missingWhenFreed := v.findShortfall(c.whole, c.width()), whileFreeing.findShortfall(c.peakWithLogs(), c.width())
	b := &blockage{}
	b.Why = fmt.Sprintf("not enough free space: with %s, the copy of MinIO's %s can take %s more in %s, beyond the reserve that stays free",
		c.Redundancy, c.rest, text.Size(uint64(c.whole)+uint64(c.width())*spacePerDrive), r.where())
	if c.unreadable.count > 0 {
		b.Evidence = append([]string{text.Count(c.unreadable.count, "item") + " cannot be copied, and only MinIO may be able to read them:"}, c.unreadable.examples...)
	}
	b.Steps = []movestatus.Step{{Text: "add at least " + text.Size(uint64(missing)) + " of free space; the move then goes on by itself"}}
	switch {
	case c.link != "":
		b.Evidence = append(b.Evidence, "freeing MinIO's files on the way is not offered: "+c.describeLink())
	case c.canFree():
		offer := r.offerFree()
		if missingWhenFreed > 0 {
			offer.Text += "; even then the move may lack " + text.Size(uint64(missingWhenFreed)) + " to end, until you add that or clients delete it"
		}
		b.Steps = append(b.Steps, offer)
	}
	if c.stronger > 0 {
		b.Evidence = append(b.Evidence, fmt.Sprintf("freeing on the way keeps the files of %s until clients delete them, because they have more parity than %s gives",
			text.Count(c.stronger, "object"), c.Redundancy))
	}
	b.Steps = append(b.Steps, movestatus.Step{Text: "try it, because your data compresses or deduplicates well; that can take the space that clients need", Choice: anyway})
	if weaker := r.describeWeakerMetadata(c.parity); weaker != "" && c.canFree() {
		b.Evidence = append(b.Evidence, weaker)
	}
	if old := listWithPrefix(r.cfg.Source.Folders[0], OldStorePrefix); len(old) > 0 && !HasFreed(r.disks()) {
		b.Evidence = append(b.Evidence, fmt.Sprintf("a store that was set aside takes space in %s, and only that has what clients wrote to it; "+
			"to serve it again, stop the server, move the new %[2]s out of each data folder, and take the old one: rename it to %[2]s, and unset %[3]s", strings.Join(old, " and "), StoreFolder, ChoiceVariable))
	}
	return b
}

func (r *run) offerFree() movestatus.Step {
	facts := "free MinIO's files on the way: each original is deleted once its copy is verified, first those that clients have deleted or replaced, " +
		"and THAT ENDS THE WAY BACK to MinIO"
	if r.findUnreadable().count > 0 {
		facts += "; first save the items that cannot be copied"
	}
	return movestatus.Step{Text: facts, Choice: r.freeChoice()}
}
