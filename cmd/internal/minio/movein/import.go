package movein

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"log/slog"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// maxExamples bounds the losses that a refusal or a finding repeats from the log.
const maxExamples = 10

// losses sums up the items that cannot be copied.
type losses struct {
	count    int
	examples []string
	// sum adds up the hashes of the items, which arrive in any order.
	sum uint64
}

func (l *losses) add(item, what string) {
	l.count++
	if len(l.examples) < maxExamples {
		l.examples = append(l.examples, text.SafeName(item)+": "+text.SafeName(importrecord.RewordForMove(what)))
	}
	if !strings.HasPrefix(what, "the version waits for an older") { // A pass with SkipFailed copies it, or reports it again.
		hash := sha256.Sum256([]byte(item))
		l.sum += binary.BigEndian.Uint64(hash[:])
	}
}

func (r *run) skipChoice(lost losses) string {
	return choiceFor("skip", r.client.Cluster(), r.record.Seen.Fingerprint, lost.sum)
}

type outcome struct {
	minioimport.Outcome
	// lacksObjects means that a version, or one of its attributes, is missing.
	lacksObjects bool
	lost         losses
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
			out.lost.add(item, what)
		}
	}
	m.Client = r.client
	m.Import.Move = r.move
	m.Source.MinIO = &r.cfg.Source
	m.Variables = r.cfg.Variables
	m.AcceptStoredPolicies = true
	noteProblem := m.Problem
	m.Problem = func(p s3.ImportProblem) {
		if p.OfCluster { // It ends the import, and the move tries again.
			return
		}
		if noteProblem != nil {
			noteProblem(p)
		}
		out.lacksObjects = out.lacksObjects || p.LacksData || p.Name != "" && !p.Warning
		report(nameItem(p.Bucket, p.Name, p.VersionID), p.What, p.Warning, p.LacksData)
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
