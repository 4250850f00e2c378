package minioimport

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
)

// Move imports all that a stopped MinIO has in the folders of Source.MinIO: first its identities, and then its buckets.
// With Verify, it compares both.
type Move struct {
	s3.Import
	// Places are all buckets, if there are none.
	Places []s3.ImportPlace
	// Variables are MinIO's environment variables, which override its stored settings.
	Variables map[string]string
	// AcceptWiderAccess is as in Import. It includes AcceptStoredPolicies, which imports the identities even if a plugin
	// or the like has overruled them in MinIO.
	AcceptWiderAccess, AcceptStoredPolicies bool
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
	// Beside clients, another import of the identities would bring back those that were deleted.
	if m.Import.Move == nil || m.OnlySettings {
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
			stop(fmt.Errorf("the bucket %s is not finished: %s", text.SafeName(p.Bucket), p.What))
		case p.LacksData:
			out.Lost++
		case !p.Warning:
			out.LeftOut++
		}
		if m.Problem != nil {
			m.Problem(p)
		}
	}
	err = buckets.Run(ctx, m.Places...)
	return out, cmp.Or(err, store.CheckStopped(), context.Cause(ctx))
}

func (m Move) bringIdentities(ctx context.Context, store *miniofolder.Store, out *Outcome) error {
	var result Result
	archive, err := readStored(ctx, store)
	var disabled []Problem
	if err == nil {
		disabled, err = m.applySafeguards(archive, FindSafeguards(ctx, store, m.Variables))
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil: // The unreadable file may have a Deny for anybody.
		result.Problems = []Problem{{Kind: "archive", What: "no user, group, policy or key is imported: " + err.Error()}}
		out.Lost++
	default:
		if result, err = m.importArchive(ctx, archive, store.Layout().ID); err != nil {
			return err
		}
		result.Problems = append(result.Problems, disabled...)
		for _, p := range result.Problems {
			if !p.Warning {
				out.LeftOut++
			}
		}
	}
	if uploads := store.CountUploads(ctx); uploads > 0 {
		result.Problems = append(result.Problems, Problem{Kind: "archive", Warning: true, What: fmt.Sprintf(
			"it has %s in %s, where MinIO stores no names; unfinished uploads are not imported, so their clients must begin again",
			text.Count(uploads, "unfinished multipart upload"), miniofolder.UploadFolder)})
	}
	if sessions := store.CountTemporaryCredentials(ctx); sessions > 0 {
		result.Problems = append(result.Problems, Problem{Kind: "archive", Warning: true, What: fmt.Sprintf(
			"it has %s with temporary credentials (STS), which are not imported; requests with them get 403, so their clients must ask for new ones",
			text.Count(sessions, "session"))})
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

// applySafeguards keeps the keys in archive from allowing what MinIO's server has refused.
func (m Move) applySafeguards(archive *Archive, found Safeguards) (warnings []Problem, err error) {
	hasKeys := len(archive.users)+len(archive.serviceAccounts) > 0
	for _, s := range found.List {
		if s.overrulesPolicies && hasKeys && !m.AcceptWiderAccess && !m.AcceptStoredPolicies {
			return nil, fmt.Errorf("%s: %s; --accept-wider-access imports them anyway", s.Setting, s.Loss)
		}
		why := "root_access=off has disabled root's service accounts in MinIO"
		if s.Setting == UnknownSettings {
			why = "MinIO's unreadable settings may have disabled root's service accounts; `ashlar key set ID --inactive=false` activates it"
		} else if s.Setting != RootAccess {
			continue
		}
		for _, id := range sortedNames(archive.serviceAccounts) {
			if account := archive.serviceAccounts[id]; account.Parent == m.Source.MinIO.RootUser && account.Status != "off" {
				account.Status = "off"
				archive.serviceAccounts[id] = account
				warnings = append(warnings, Problem{Kind: "key", Name: id, Warning: true, What: "is inactive, because " + why})
			}
		}
	}
	return warnings, nil
}

func (m Move) importArchive(ctx context.Context, archive *Archive, deployment string) (Result, error) {
	r, err := Import{
		Client: m.Client, RootUser: m.Source.MinIO.RootUser, DryRun: m.DryRun || m.Verify, Overwrite: m.Overwrite,
		AcceptWiderAccess: m.AcceptWiderAccess, Source: deployment,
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
