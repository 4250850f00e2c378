//go:build scenarios

package restore

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/twins"
)

func (b *bed) putHidden(name, id string) {
	b.put(b.from, name, "outdated", client.Importing(client.Import{VersionID: id, Modified: time.Now(), Noncurrent: true}))
}

// A client has written the name after an import into the exported cluster was killed.
func testCoveredProvisionalMarker(b *bed) {
	b.create(client.BucketChange{Versioning: client.VersioningEnabled})
	b.putHidden("a", "1")
	b.put(b.from, "a", "current")
	b.export()
	b.expectImport(Config{}, 2)
	b.expectImport(Config{}, 0)
	b.expectImport(Config{Overwrite: true}, 0)
	b.expectContent("a", "current")
}

// The first import goes into a closed bucket, and the later ones into an open one.
func testExportOfUnfinishedImport(b *bed) {
	b.create(client.BucketChange{Versioning: client.VersioningEnabled})
	for _, id := range []string{"1", "2"} {
		b.putHidden("a", id)
		b.export()
		b.expectImport(Config{}, 1)
		b.expectImport(Config{}, 0)
		b.expectContent("a", "")
	}
	b.put(b.from, "a", "current", client.Importing(client.Import{VersionID: "3", Modified: time.Now()}))
	b.export()
	b.expectImport(Config{}, 1)
	twins.RequireEqual(b, b.from, b.to, b.bucket)
}

func testOpenBucketHidesOlderVersions(b *bed) {
	b.create(client.BucketChange{Versioning: client.VersioningEnabled})
	b.put(b.from, "in use", "1")
	b.export()
	b.expectImport(Config{}, 1)
	for _, content := range []string{"first", "second", "third", "current"} {
		b.put(b.from, "a", content)
	}
	b.export()
	stopping, stop := context.WithCancel(b.Context())
	defer stop()
	last, problems, _ := b.try(stopping, Config{AcceptWiderAccess: true, Progress: func(p s3.ImportProgress) {
		if p.Copied == 2 {
			stop()
		}
	}})
	if last.Copied != 2 || len(problems) > 0 {
		b.Fatalf("the stopped import has copied %d versions, with the problems %q", last.Copied, problems)
	}
	b.expectContent("a", "")
	b.expectImport(Config{}, 2)
	twins.RequireEqual(b, b.from, b.to, b.bucket)
}
