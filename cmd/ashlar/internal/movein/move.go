package movein

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/minio"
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
	isNew := r.record.Phase == ""
	if err := r.survey(ctx, store, r.log, isNew && r.cfg.Choice != anyway); err != nil {
		return err
	}
	if err := r.fingerprint(ctx, store, &now); err != nil {
		return r.refuseUnreadable(ctx, err)
	}
	if seen := r.record.Seen; now.Fingerprint != seen.Fingerprint {
		// Resuming would keep the objects, buckets and users that MinIO has deleted. If it has not run, files were only repaired.
		if !isNew && now.LastStart != seen.LastStart {
			return refuse("MinIO's data in "+r.where()+" has changed since an unfinished move began; Ashlar has served none of its partial copy",
				offerAgain(r.client.Cluster()), goBack)
		}
		r.record.Phase = copying
	}
	if now.Missing > 0 {
		r.log.Warn("some of MinIO's drives are missing; their data is rebuilt from parity", "missing", now.Missing)
	}
	r.record.Seen = now
	if isNew && r.cfg.Choice == anyway { // With a record, the next start passes the survey, and can have another choice.
		if err := r.enter(ctx, copying); err != nil {
			return err
		}
	}
	if err := r.takeOverSettings(ctx, store); err != nil {
		return err
	}
	if r.record.Phase == copying {
		if err := r.copyObjects(ctx); err != nil {
			return err
		}
	}
	settings, err := r.runImport(ctx, s3.Import{OnlySettings: true})
	if err != nil {
		return err
	}
	if err := r.checkLosses(settings, r.skipChoice(settings)); err != nil {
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
	out, err := r.importAccepted(ctx)
	if err != nil {
		return err
	}
	r.record.Problems = out.Lost + out.LeftOut
	if !out.lacksObjects && out.Versions == r.size.versions {
		r.record.Complete = r.record.Seen.Fingerprint
	}
	r.log.Info("MinIO's objects are copied", "copied", size{out.Versions, out.Bytes}.String())
	return r.enter(ctx, copied)
}

// importAccepted succeeds if nothing is lost, or exactly what the operator has accepted.
func (r *run) importAccepted(ctx context.Context) (out outcome, err error) {
	if r.cfg.Choice == "" || r.cfg.Choice != r.record.Offered {
		if out, err = r.runImport(ctx, s3.Import{HoldLifecycle: true}); err != nil || out.Lost == 0 {
			return out, err
		}
		if err := r.checkLosses(out, r.skipChoice(out)); err != nil {
			return out, err
		}
	}
	if out, err = r.runImport(ctx, s3.Import{HoldLifecycle: true, SkipFailed: true}); err != nil {
		return out, err
	}
	r.record.Offered = r.skipChoice(out)
	if err := r.enter(ctx, copying); err != nil {
		return out, err
	}
	return out, r.checkLosses(out, r.record.Offered)
}

func (r *run) skipChoice(out outcome) string {
	return choiceFor("skip", r.client.Cluster(), r.record.Seen.Fingerprint, out.lostSum)
}

func (m *Mover) checkLosses(out outcome, skip string) error {
	if out.Lost == 0 || m.cfg.Choice == skip {
		return nil
	}
	return refuse(fmt.Sprintf("the move from MinIO has stopped, because %s cannot be copied; the log has the full list:\n  %s",
		text.Count(out.Lost, "item"), strings.Join(out.examples, "\n  ")),
		"If you can fix the cause, start again. The move resumes.",
		offer("go on without these items, which stay in MinIO's files, and serve older versions where there are any", skip), goBack,
		"If only MinIO can read them, or a bucket needs another name, "+OnlineImport+".")
}

type outcome struct {
	minio.Outcome
	// lacksObjects means that a version, or one of its attributes, is missing.
	lacksObjects bool
	examples     []string
	// lostSum adds up the hashes of the lost items, which arrive in any order.
	lostSum uint64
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

// runImport logs the progress and each problem.
func (r *run) runImport(ctx context.Context, m s3.Import) (out outcome, err error) {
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
	m.Problem = func(p s3.ImportProblem) {
		out.lacksObjects = out.lacksObjects || p.LacksData || p.Name != "" && !p.Warning
		if !p.Warning || !m.OnlySettings { // The first pass has logged the same warnings.
			report(nameItem(p.Bucket, p.Name, p.VersionID), p.What, p.Warning, p.LacksData)
		}
	}
	if !m.OnlySettings {
		p := &progress{total: *r.size}
		m.Progress = p.add
		stop := r.showProgress(p)
		defer stop()
	}
	out.Outcome, err = minio.Move{Import: m, Variables: r.cfg.Variables, AcceptStoredPolicies: true, Identities: func(result minio.Result) {
		for _, p := range result.Problems {
			report(strings.TrimSpace(p.Kind+" "+p.Name), p.What, p.Warning, result.Owner == "")
		}
	}}.Run(ctx)
	return out, r.explainUnfinished(ctx, err)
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
	return refuse("the move from MinIO has stopped: "+err.Error(),
		"Fix the cause, for example by adding free space, and start again. The move resumes.",
		goBack+" Ashlar's partial copy takes space in "+strings.Join(r.disks(), " ")+".",
		"If the data does not fit, "+OnlineImport+".")
}
