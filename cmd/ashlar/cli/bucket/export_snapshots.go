package bucket

import (
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/internal/backup/exportaccess"
)

// noteExportSnapshots explains the snapshots of exports. Only the operator can know whether their run has ended.
func noteExportSnapshots(a *app.App, bucket string, snapshots []client.Snapshot) {
	if a.Screen.JSON {
		return
	}
	for _, s := range snapshots {
		if exportaccess.IsSnapshotName(s.Name) {
			a.Screen.Notef("snapshot %s seems to belong to `ashlar export`; a killed run leaves it, with its data, until the next run. "+
				"If no export is running, none needs it, and `ashlar snapshot rm %s %[1]s` deletes it", s.Name, bucket)
		}
	}
}
