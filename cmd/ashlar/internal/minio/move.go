package minio

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
)

// Move imports all that a stopped MinIO has in the folders of Source.MinIO: first its identities, and then its buckets.
// With Verify, it compares both.
type Move struct {
	s3.Import
	// AcceptWiderAccess is as in Import.
	AcceptWiderAccess bool
	// Identities may be nil. It is called before the first bucket.
	Identities func(Result)
}

// Outcome sums up a Move.
type Outcome struct {
	// Versions and Bytes count what was copied or was here already.
	Versions, Bytes int64
	// Lost counts the versions and buckets that are missing or wrong, and one if the identities cannot be read.
	Lost int
	// LeftOut counts the other problems, such as a setting or a right that Ashlar does not have.
	LeftOut int
}

// Run can be repeated, and then resumes. An error means that the move is not finished, for example because the cluster is
// full or MinIO was started meanwhile. What cannot be read is no error, and is counted in the outcome.
func (m Move) Run(ctx context.Context) (out Outcome, err error) {
	store, err := miniofolder.Open(ctx, miniofolder.Config(*m.Source.MinIO))
	if err != nil {
		return out, err
	}
	if !m.OnlySettings {
		if err := m.bringIdentities(ctx, store, &out); err != nil {
			return out, err
		}
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	buckets := m.Import
	buckets.Progress = func(p s3.ImportProgress) {
		if p.Done {
			out.Versions += p.Copied + p.Present
			out.Bytes += p.Bytes + p.PresentBytes
		}
		if m.Progress != nil {
			m.Progress(p)
		}
	}
	buckets.Problem = func(p s3.ImportProblem) {
		switch {
		case p.OfCluster:
			stop(fmt.Errorf("the import into %s is not finished: %s", text.SafeName(p.Bucket), p.What))
		case p.LacksData:
			out.Lost++
		case !p.Warning:
			out.LeftOut++
		}
		if m.Problem != nil {
			m.Problem(p)
		}
	}
	err = buckets.Run(ctx)
	return out, cmp.Or(err, store.CheckStopped(), context.Cause(ctx))
}

func (m Move) bringIdentities(ctx context.Context, store *miniofolder.Store, out *Outcome) error {
	var result Result
	archive, err := readStored(ctx, store)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil: // The unreadable file may have a Deny for anybody.
		result.Problems = []Problem{{Kind: "archive", What: "no user, group, policy or key is imported: " + err.Error()}}
		out.Lost++
	default:
		if result, err = m.importArchive(ctx, archive); err != nil {
			return err
		}
		for _, p := range result.Problems {
			if !p.Warning {
				out.LeftOut++
			}
		}
	}
	for i, p := range result.Problems {
		if p.Kind == "archive" {
			result.Problems[i].Kind = "MinIO"
		}
	}
	if m.Identities != nil {
		m.Identities(result)
	}
	return nil
}

func (m Move) importArchive(ctx context.Context, archive *Archive) (Result, error) {
	r, err := Import{
		Client: m.Client, RootUser: m.Source.MinIO.RootUser, DryRun: m.DryRun || m.Verify, Overwrite: m.Overwrite,
		AcceptWiderAccess: m.AcceptWiderAccess,
	}.Run(ctx, archive)
	if missing := r.Policies.Created + r.Groups.Created + r.Users.Created + r.Keys.Created; m.Verify && missing > 0 {
		r.Problems = append(r.Problems, Problem{Kind: "archive", What: fmt.Sprintf("this cluster lacks %d of its policies, groups, users and keys; import again", missing)})
	}
	return r, err
}

func readStored(ctx context.Context, store *miniofolder.Store) (*Archive, error) {
	contents, err := store.Identities(ctx)
	if err != nil {
		return nil, err
	}
	var files []file
	for name, content := range contents {
		files = append(files, file{name, uint64(len(content)), func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }})
	}
	return readFiles(files)
}
