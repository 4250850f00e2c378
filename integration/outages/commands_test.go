//go:build scenarios

package outages_test

import (
	"bytes"
	"os"
	"path/filepath"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// side says how a command uses one side. The moments are patterns of requests, and empty if there is no such phase.
type side struct {
	// name is a pattern for what messages call it.
	name                                     string
	isS3                                     bool
	planning, copying, committing, recording string
}

type command struct {
	name, line string
	own, other side
	// verify checks that the result is that of an undisturbed run.
	prepare, verify func(*scene)
}

const (
	readsBlock  = "GET " + protocol.PathBlocks + "/"
	writesBlock = "PUT " + protocol.PathBlocks + "/"
	exportToS3  = "export URL/backup/x --from-env"
)

func theCluster(planning, copying, committing string) side {
	return side{name: "the cluster", planning: planning, copying: copying, committing: committing}
}

var (
	exporting = side{
		name: "the cluster", planning: protocol.PathVersionList, copying: readsBlock, committing: protocol.PathSnapshotCreate, recording: protocol.PathCommit,
	}
	importing = side{
		name: "the cluster", planning: protocol.PathBucketGet, copying: writesBlock, committing: protocol.PathCommit, recording: protocol.PathImport + "$",
	}
	healing    = theCluster(protocol.PathContents, writesBlock, protocol.PathClaims)
	exportInS3 = side{name: `the (source|target) 127\S+`, isS3: true, planning: `GET /backup/x/\.ashlar/`, copying: "GET /backup/x/docs/c"}
)

var commands = []command{
	{
		name: "sync up", line: "sync ./folder ashlar://docs", own: theCluster(protocol.PathList, writesBlock, protocol.PathCommit),
		prepare: func(s *scene) {
			s.createBucket(s.own, "docs")
			for name, size := range files {
				s.check(os.WriteFile(s.path(name), contentOf(size), 0o600))
			}
		},
		verify: func(s *scene) { s.equal(s.versions(s.own, "docs"), oneVersionEach("")) },
	},
	{
		name: "sync down", line: "sync ashlar://docs ./folder", own: theCluster(protocol.PathList, readsBlock, ""),
		prepare: fillOwn, verify: func(s *scene) { s.hasFiles("a", "b", "c") },
	},
	{
		name: "sync within", line: "sync ashlar://docs ashlar://copy", own: theCluster("", "", protocol.PathCommit+"|/v1/copy"),
		prepare: func(s *scene) {
			s.fill(s.own)
			s.createBucket(s.own, "copy")
		},
		verify: func(s *scene) { s.equal(s.versions(s.own, "copy"), oneVersionEach("")) },
	},
	{
		name: "cp of one object", line: "cp ashlar://docs/c ./folder/c", own: theCluster("", readsBlock+protocol.HashOf(contentOf(files["c"])[290_000:]).String(), ""),
		prepare: func(s *scene) {
			_, err := s.own.Client().Put(s.Context(), "docs", "c", bytes.NewReader(contentOf(files["c"])), client.WithBlockSize(10_000))
			s.check(err)
		},
		verify: func(s *scene) { s.hasFiles("c") },
	},
	{
		name: "export to a folder", line: "export ./folder", own: exporting, prepare: fillOwn,
		verify: func(s *scene) { s.restores("./folder") },
	},
	{
		name: "export to S3", line: exportToS3, own: exporting, prepare: prepareTarget,
		other: side{name: `the target 127\S+`, isS3: true, planning: `GET /backup\?`, copying: "PUT /backup/x/docs/c", committing: `PUT /backup/x/\.ashlar/runs/`},
		verify: func(s *scene) {
			s.equal(s.versions(s.other, "backup", client.WithPrefix("x/docs/")), oneVersionEach("x/docs/"))
			s.restores("URL/backup/x --from-env")
		},
	},
	{
		name: "export ls", line: "export ls URL/backup/x --from-env", prepare: prepareExport, verify: func(*scene) {},
		other: side{name: exportInS3.name, isS3: true, planning: `GET /backup/x/\.ashlar/catalog/`},
	},
	{name: "export verify", line: "export verify URL/backup/x --from-env", other: exportInS3, prepare: prepareExport, verify: func(*scene) {}},
	{
		name: "import of an export", line: "import URL/backup/x --from-env", own: importing, other: exportInS3,
		verify: equalsOther,
		prepare: func(s *scene) {
			prepareExport(s)
			s.fill(s.other)
			s.own = s.startSite()
		},
	},
	{
		name: "import from S3", line: "import URL docs --from-env", own: importing, prepare: fillOther, verify: equalsOther,
		other: side{name: `the source 127\S+`, isS3: true, planning: `GET /docs\?.*versions`, copying: `GET /docs/c\?versionId=[^&]*$`},
	},
	{
		name: "replicate", line: "replicate --from SITE", prepare: fillOther, verify: equalsOther,
		own:   side{name: "this cluster", planning: protocol.PathBucketGet, copying: writesBlock, committing: protocol.PathCommit},
		other: side{name: "the source", planning: protocol.PathVersionList, copying: readsBlock},
	},
	{
		name: "heal from a site", line: "heal --from SITE", own: healing, verify: equalsOther,
		other: side{name: "the other site", planning: protocol.PathLookup, copying: readsBlock},
		prepare: func(s *scene) {
			s.fill(s.own)
			s.fill(s.other)
			s.loseBlock()
		},
	},
	{
		name: "heal from an export", line: "heal --from-export URL/backup/x --from-env", other: exportInS3,
		prepare: func(s *scene) {
			prepareExport(s)
			s.loseBlock()
		},
		verify: func(s *scene) { s.versions(s.own, "docs") },
	},
	{
		name: "drill", line: "cluster drill backup --all", own: side{name: `(the cluster|blockserver \S+)`, planning: protocol.PathMetadata, copying: readsBlock},
		prepare: func(s *scene) {
			s.fill(s.own)
			s.succeed("cluster backup backup")
		},
		verify: func(*scene) {},
	},
}

func fillOwn(s *scene)     { s.fill(s.own) }
func fillOther(s *scene)   { s.fill(s.other) }
func hasCopy(s *scene)     { s.equal(s.versions(s.own, "copy"), s.versions(s.own, "docs")) }
func equalsOther(s *scene) { s.equal(s.versions(s.own, "docs"), s.versions(s.other, "docs")) }

func prepareTarget(s *scene) {
	s.fill(s.own)
	s.createBucket(s.other, "backup")
}

func prepareExport(s *scene) {
	prepareTarget(s)
	s.succeed(exportToS3)
}

func (s *scene) restores(export string) {
	s.succeed("import " + export + " docs --into copy")
	hasCopy(s)
}

func (s *scene) hasFiles(names ...string) {
	for _, name := range names {
		if content, err := os.ReadFile(s.path(name)); !bytes.Equal(content, contentOf(files[name])) {
			s.Errorf("the file %s differs: %v", name, err)
		}
	}
}

func (s *scene) loseBlock() {
	name := protocol.HashOf(contentOf(files["c"])).String()
	s.check(os.Remove(filepath.Join(s.own.BlockDir(0), "data", name[:2], name[2:4], name)))
}
