package cli

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dustin/go-humanize"
)

// featureLimit names a constant in a package whose other constants do not concern users. The meaning of a limit on bytes
// begins with "size".
type featureLimit struct{ folder, name, meaning string }

const browseFolder, exportFolder = "cmd/ashlar/internal/console/browse", "cmd/ashlar/internal/export"

var featureLimits = []struct {
	title  string
	limits []featureLimit
}{
	{"Identities and tenants", []featureLimit{
		{"protocol", "MaxLimits", "owners, users and keys that have a quota or a rate limit"},
		{"protocol", "MaxIdentities", "users, groups, roles, named policies and providers of a cluster"},
		{"protocol", "MaxIdentitiesOfOwner", "such identities of one owner"},
		{"protocol", "MaxUserKeys", "access keys of users in a cluster; they do not count for MaxKeys"},
		{"protocol", "MaxUserKeysOfOwner", "such keys of one owner"},
		{"protocol", "MaxKeysOfUser", "access keys of one user"},
		{"protocol", "MaxGroupsOfUser", "groups of one user"},
		{"protocol", "MaxAttachedPolicies", "attached policies of one user, group or role"},
		{"protocol", "MaxInlinePolicies", "inline policies of one user, group or role"},
		{"protocol", "MaxPolicyVersions", "versions of a named policy"},
		{"protocol", "MaxIdentityTags", "tags of one identity"},
		{"protocol", "MaxIdentitySize", "size of the documents and tags of one identity"},
	}},
	{"Exports", []featureLimit{
		{"internal/exportrecord", "MaxTargets", "targets whose last export a cluster records"},
		{"cmd/ashlar/internal/cli/bucket", "maxExportParallel", "largest value of `ashlar export --parallel`"},
		{exportFolder, "maxMetadataFile", "size of the manifest, and of each other metadata file"},
		{exportFolder + "/target", "maxPrefix", "size of BUCKET/PREFIX in the URL of an S3 target"},
		{exportFolder + "/target", "maxKey", "size of a path in an S3 target; a longer one is [mapped](export.md#mapped-names)"},
		{exportFolder + "/target", "maxPath", "size of a path in a folder; a longer one is mapped"},
	}},
	{"Top and trace", []featureLimit{
		{"internal/load", "MaxLimit", "largest value of `ashlar top --limit`"},
		{"internal/load", "keptRows", "heaviest rows that a gateway reports for each table and order; the rest may count as `(others)`"},
		{"internal/load", "maxGateways", "reporting gateways with an operator's rights, and as many others"},
		{"internal/load", "maxRowsOfKey", "rows in five seconds from the gateways of one key without `admin`; further reports keep one row for each order"},
		{"internal/load", "maxTraces", "traces that run at once in a cluster"},
		{"internal/load", "maxFilter", "size of the filters of one trace"},
		{"internal/load", "maxReportLines", "size of the trace lines in one report of a gateway; more are dropped, with a warning"},
		{"internal/load", "maxQueued", "size of the lines that the leader queues for one trace; more are dropped, with a warning"},
	}},
	{"Console", []featureLimit{
		{browseFolder, "maxZipEntries", "files and folders in a zip file"},
		{browseFolder, "maxZipNames", "size of all names in a zip file"},
		{browseFolder, "maxZips", "zip downloads that run at once in a console"},
		{browseFolder, "maxOwnZips", "such downloads of one user or key"},
		{browseFolder, "maxSorted", "objects and subfolders in a sorted folder; a larger folder is listed by name"},
	}},
}

func describeFeatureLimits(t *testing.T) string {
	var b strings.Builder
	scopes := map[string]*types.Scope{}
	for _, section := range featureLimits {
		fmt.Fprintf(&b, "\n## %s\n\n| name | value | meaning |\n| --- | --- | --- |\n", section.title)
		for _, l := range section.limits {
			if scopes[l.folder] == nil {
				scopes[l.folder] = readConstants(t, l.folder)
			}
			c, found := scopes[l.folder].Lookup(l.name).(*types.Const)
			if !found || c.Val().Kind() != constant.Int {
				t.Fatalf("%s must have an integer constant %s that needs no import", l.folder, l.name)
			}
			value, _ := constant.Int64Val(c.Val())
			text := humanize.Comma(value)
			if strings.HasPrefix(l.meaning, "size") {
				text = formatBytes(value)
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", l.name, text, l.meaning)
		}
	}
	return b.String()
}

// readConstants evaluates the constants of a package. Those that need an import or a type get an unknown value.
func readConstants(t *testing.T, folder string) *types.Scope {
	paths, err := filepath.Glob("../../../../" + folder + "/*.go")
	if err != nil {
		t.Fatal(err)
	}
	set := token.NewFileSet()
	var files []*ast.File
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(set, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
			group, ok := d.(*ast.GenDecl)
			return !ok || group.Tok != token.CONST
		})
		files = append(files, file)
	}
	pkg, _ := (&types.Config{Error: func(error) {}}).Check(folder, set, files, nil)
	return pkg.Scope()
}
