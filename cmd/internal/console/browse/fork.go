package browse

import (
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/protocol"
)

// forkBucket starts a fork of the bucket and redirects to the new bucket, whose listing shows the fork's progress.
func forkBucket(r *web.Request) error {
	name := strings.TrimSpace(r.PostFormValue("name"))
	if err := s3.CheckBucketName(name); err != nil {
		return err
	}
	p, err := openPlace(r)
	if err != nil {
		return err
	}
	if p.Moment.Incomplete != "" {
		return protocol.Errorf(protocol.BeyondHorizon, "%s Choose a complete time to fork", p.Moment.Incomplete)
	}
	job, err := r.Client.ForkBucket(r.Context(), p.Bucket, name, client.Fork{
		At: p.Moment.Version, AcceptWiderAccess: r.PostFormValue("accept-wider-access") != "",
	})
	if err != nil {
		return err
	}
	said := "Began to fork "
	if awaitJobs(r, job) {
		said = "Forked "
	}
	return r.Done(web.BucketURL(name, ""), said+p.Bucket+" into "+name)
}

// UnfinishedFork explains that the bucket refuses writes because it is an incomplete fork. It returns "" for other
// buckets.
func (p place) UnfinishedFork() string { return report.UnfinishedForkText(p.Settings) }

// CanFork is false for a published snapshot, for an unfinished fork, and for a time that is incomplete or that only object
// versions have.
func (p place) CanFork() bool {
	return p.Settings.Shows.Snapshot == "" && p.UnfinishedFork() == "" && p.Moment.Incomplete == "" && !pointintime.Is(p.Moment.Version)
}
