//go:build scenarios

package exports_test

import (
	"testing"

	"github.com/ashlar/ashlar/integration/otherstores"
)

// Once "report" has a delete marker, a versioned MinIO serves "report/part" but does not list it.
func TestVersionedMinIO(t *testing.T) {
	s, minio := newShell(t), otherstores.StartMinIO(t)
	s.addRemote("other", minio)
	target := minio + "/backup/site --from-env"
	s.run("rclone backend versioning other:backup Enabled", "Enabled")
	s.run("echo file | ashlar put - docs/report; ashlar export " + target)
	s.run("ashlar rm docs/report; echo good | ashlar put - docs/report/part; ashlar export " + target)
	s.run("echo ruined | ashlar put - docs/report/part; ashlar export --verify 0 " + target)
	s.run("ashlar import "+target+" docs --at 2 --into back; ashlar get back/report/part -", "(?m)^good$")
}
