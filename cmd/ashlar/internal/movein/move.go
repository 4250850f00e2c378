package movein

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/minioimport"
	"github.com/ashlar/ashlar/internal/importrecord"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// maxExamples bounds the problems that a refusal repeats from the log.
const maxExamples = 10

// move begins or resumes the copy.
func (r *run) move(ctx context.Context) error {
	store, now, err := open(ctx, r.cfg.Source)
	if err != nil {
		return r.refuseUnreadable(ctx, err)
	}
	status, err := r.client.Status(ctx)
	if err != nil {
		return err
	}
	r.store = store
	r.redundancy = readRedundancy(status)
	r.needsFinalization = status.GetFeatureLevel() < freeingLevel
	r.credit = spacePerDrive + int64(status.GetCounters().GetCopiesStoredBytes())/int64(r.drives())
	if err := r.begin(ctx, now); err != nil {
		return err
	}
	if r.record.Phase == copying {
		if err := r.copyObjects(ctx); err != nil {
			return err
		}
	}
	settings, err := r.importSettings(ctx)
	if err != nil {
		return err
	}
	if err := r.checkStoredRules(ctx); err != nil { // It comes first, because only its choice is recorded.
		return err
	}
	if r.record.IsFreed {
		r.record.Offered = r.skipChoice(settings)
	}
	if err := r.checkLosses(ctx, settings, r.skipChoice(settings)); err != nil {
		return err
	}
	r.record.Problems = max(r.record.Problems, settings.Lost+settings.LeftOut)
	if err := r.enter(ctx, serving); err != nil {
		return err
	}
	r.log.Info("the move from MinIO has ended", "problems", r.record.Problems)
	return nil
}

func (r *run) enter(ctx context.Context, next phase) error {
	r.record.Phase = next
	return r.explainUnfinished(ctx, r.record.save(ctx, r.client))
}

func (r *run) copyObjects(ctx context.Context) error {
	if err := r.enter(ctx, copying); err != nil {
		return err
	}
	if err := r.resumeFreeing(ctx); err != nil {
		return err
	}
	out, err := r.importAccepted(ctx)
	if err != nil {
		return err
	}
	r.record.Problems = out.Lost + out.LeftOut
	if r.record.IsFreed {
		// A later start of MinIO must not make the deletions look like its own change. The new fingerprint can cover files
		// that were never copied, so it must not become Complete.
		if r.record.Seen, err = r.readSource(ctx); err != nil {
			return err
		}
	} else if !out.lacksObjects && out.Versions == r.record.Total.Versions {
		r.record.Complete = r.record.Seen.Fingerprint
	}
	r.log.Info("MinIO's objects are copied", "copied", size{out.Versions, out.Bytes}.String())
	return r.enter(ctx, copied)
}

func (r *run) resumeFreeing(ctx context.Context) error {
	if !r.record.FreesOnTheWay {
		return nil
	}
	r.log.Warn("MinIO's files are freed on the way, as was chosen; do not start MinIO on these folders again")
	err := r.prepareFreeing(ctx)
	if err == nil {
		err = r.resumeBatch(ctx)
	}
	if err != nil {
		return r.explainUnfinished(ctx, err)
	}
	return r.checkSize(ctx)
}

// importAccepted succeeds if nothing is lost, or exactly what the operator has accepted.
func (r *run) importAccepted(ctx context.Context) (out outcome, err error) {
	if r.cfg.Choice == "" || r.cfg.Choice != r.record.Offered {
		if out, err = r.importObjects(ctx, false); err != nil || out.Lost == 0 {
			return out, err
		}
		if err := r.checkLosses(ctx, out, r.skipChoice(out)); err != nil {
			return out, err
		}
	}
	if out, err = r.importObjects(ctx, true); err != nil {
		return out, err
	}
	r.record.Offered = r.skipChoice(out)
	if err := r.enter(ctx, copying); err != nil {
		return out, err
	}
	return out, r.checkLosses(ctx, out, r.record.Offered)
}

func (r *run) skipChoice(out outcome) string {
	return choiceFor("skip", r.client.Cluster(), r.record.Seen.Fingerprint, out.lostSum)
}

func (r *run) checkLosses(ctx context.Context, out outcome, skip string) error {
	if out.Lost == 0 || r.cfg.Choice == skip {
		return nil
	}
	r.record.MayBeRepaired = true
	if err := r.enter(ctx, r.record.Phase); err != nil {
		return err
	}
	choices := []string{
		"If you can fix the cause, start again. The move resumes.",
		offer("go on without these items, which stay in MinIO's files, and serve older versions where there are any", skip),
		r.describeWayBack(),
	}
	if !HasFreed(r.disks()) {
		choices = append(choices, "If only MinIO can read them, or a bucket needs another name, "+OnlineImport+".")
	}
	return refuse(fmt.Sprintf("the move from MinIO has stopped, because %s cannot be copied; the log has the full list:\n  %s",
		text.Count(out.Lost, "item"), strings.Join(out.examples, "\n  ")), choices...)
}

type outcome struct {
	minioimport.Outcome
	// lacksObjects means that a version, or one of its attributes, is missing.
	lacksObjects bool
	examples     []string
	// lostSum adds up the hashes of the lost items, which arrive in any order.
	lostSum uint64
	// ownLosses counts those that the import has not reported.
	ownLosses int
}

func (o *outcome) hasLosses() bool { return len(o.examples) > 0 }

func (o *outcome) addOwnLoss(item, what string) {
	o.addLoss(item, what)
	o.ownLosses++
	o.lacksObjects = true
}

func (o *outcome) addLoss(item, what string) {
	if len(o.examples) < maxExamples {
		o.examples = append(o.examples, text.SafeName(item)+": "+text.SafeName(what))
	}
	if !strings.HasPrefix(what, "the version waits for an older") { // A pass with SkipFailed copies it, or reports it again.
		hash := sha256.Sum256([]byte(item))
		o.lostSum += binary.BigEndian.Uint64(hash[:])
	}
}

func (r *run) importSettings(ctx context.Context) (out outcome, err error) {
	err = r.runImport(ctx, minioimport.Move{Import: s3.Import{OnlySettings: true}}, &out)
	return out, r.explainUnfinished(ctx, err)
}

// importObjects makes one pass over the objects that the record has not passed. The outcome includes those that it has.
func (r *run) importObjects(ctx context.Context, skipFailed bool) (out outcome, err error) {
	places, err := r.listRemaining(ctx, r.store)
	if err != nil {
		return out, err
	}
	before, total := r.record.Passed, *r.record.Total
	b := &batcher{run: r, out: &out, progress: &progress{total: total, present: before.Size}}
	stop := r.showProgress(b.progress)
	defer stop()
	if err := b.importAll(ctx, minioimport.Move{Import: s3.Import{HoldLifecycle: true, HoldNotifications: true, SkipFailed: skipFailed}, Places: places}); err != nil {
		return out, r.explainUnfinished(ctx, err)
	}
	out.Versions += before.Size.Versions
	out.Bytes += before.Size.Bytes
	if missing := total.Versions - out.Versions; r.record.IsFreed && missing > 0 && !out.hasLosses() {
		out.addOwnLoss(text.Count(missing, "object version"),
			"neither in MinIO's folders nor recorded as copied; if older metadata was restored, restore the newest backup")
	}
	out.Lost += out.ownLosses
	return out, nil
}

// runImport logs each problem, and adds it to out.
func (r *run) runImport(ctx context.Context, m minioimport.Move, out *outcome) (err error) {
	report := func(item, what string, isWarning, isLost bool) {
		what = importrecord.RewordForMove(what)
		level, message := slog.LevelError, "not moved in from MinIO"
		if isWarning {
			level, message = slog.LevelWarn, "differs from MinIO"
		}
		r.log.Log(ctx, level, message, "item", item, "why", what)
		if isLost {
			out.addLoss(item, what)
		}
	}
	m.Client = r.client
	m.Source.MinIO = &r.cfg.Source
	m.Variables = r.cfg.Variables
	m.AcceptStoredPolicies = true
	noteProblem := m.Problem
	m.Problem = func(p s3.ImportProblem) {
		if noteProblem != nil {
			noteProblem(p)
		}
		out.lacksObjects = out.lacksObjects || p.LacksData || p.Name != "" && !p.Warning
		if !p.Warning || !m.OnlySettings { // The first pass has logged the same warnings.
			report(nameItem(p.Bucket, p.Name, p.VersionID), p.What, p.Warning, p.LacksData)
		}
	}
	m.Identities = func(result minioimport.Result) {
		for _, p := range result.Problems {
			report(strings.TrimSpace(p.Kind+" "+p.Name), p.What, p.Warning, result.Owner == "")
		}
	}
	out.Outcome, err = m.Run(ctx)
	return err
}

func nameItem(bucket, name, id string) string {
	switch {
	case name == "":
		return "bucket " + bucket
	case id == "" || id == protocol.NullVersionID:
		return bucket + "/" + name
	}
	return bucket + "/" + name + ", version " + id
}

func (r *run) showProgress(p *progress) (stop func()) {
	began := time.Now()
	show := func() {
		summary, done := p.describe(time.Since(began))
		r.holdClients(summary)
		r.log.Warn(summary, "copied", done.String(), "of", p.total.String()) // `systemctl status` shows the last warning.
	}
	show()
	return repeat(show)
}

// explainUnfinished passes on the errors after which the server tries again by itself.
func (r *run) explainUnfinished(ctx context.Context, err error) error {
	if kind := protocol.KindOf(err); err == nil || ctx.Err() != nil || kind == protocol.Unavailable || kind == protocol.NotLeader || kind == protocol.Busy {
		return err
	}
	choices := []string{"Fix the cause, for example by adding free space, and start again. The move resumes."}
	if HasFreed(r.disks()) {
		choices = append(choices, r.describeWayBack())
	} else {
		choices = append(choices, r.describeWayBack()+" Ashlar's partial copy takes space in "+strings.Join(r.disks(), " ")+".",
			"If the data does not fit, "+OnlineImport+".")
	}
	if r.record.FreesOnTheWay && !r.isShortOfSpace() || errors.Is(err, errDriveFailed) {
		choices = append(choices, r.offerToKeepOriginals())
	}
	if r.store != nil && !r.record.FreesOnTheWay && r.isShortOfSpace() {
		choices = append(choices, r.offerFree(sampleParity(ctx, r.store), r.freeChoice(r.store, r.record.Seen)))
	}
	return refuse("the move from MinIO has stopped: "+err.Error(), choices...)
}

// isShortOfSpace reports whether the rest of the copy cannot fit.
func (r *run) isShortOfSpace() bool {
	if r.record.Total == nil {
		return false
	}
	rest := r.record.Total.minus(r.record.Passed.Size)
	return r.measureFree() < rest.Bytes*int64(r.redundancy.Copies)
}
