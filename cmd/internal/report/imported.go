package report

import "github.com/ashlar/ashlar/client/s3"

// Imported is what `ashlar import -o json` prints for each bucket. Each problem is a line of its own, an
// s3.ImportProblem.
type Imported struct {
	s3.ImportProgress
	DryRun bool `json:"dry_run,omitempty"`
	Verify bool `json:"verify,omitempty"`
}
