package cli

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// TestLimitsReferenceIsFresh takes each figure from a constant, which the template names as FOLDER.NAME.
func TestLimitsReferenceIsFresh(t *testing.T) {
	scopes := map[string]*types.Scope{}
	valueOf := func(qualified string) int64 {
		folder, name, _ := strings.Cut(qualified, ".")
		if scopes[folder] == nil {
			scopes[folder] = readConstants(t, folder)
		}
		c, found := scopes[folder].Lookup(name).(*types.Const)
		if !found || c.Val().Kind() != constant.Int {
			t.Fatalf("%s must have an integer constant %s that needs no import", folder, name)
		}
		value, _ := constant.Int64Val(c.Val())
		return value
	}
	const blocks = protocol.MaxPagesPerUpload * protocol.MaxBlocksPerPage
	checkTemplate(t, "limits", template.FuncMap{
		"count":      func(name string) string { return humanize.Comma(valueOf(name)) },
		"size":       func(name string) string { return formatBytes(valueOf(name)) },
		"duration":   func(name string) string { return formatLimit(name, valueOf(name)) },
		"objectSize": func(blockSize string) string { return fmt.Sprintf("%d TiB", blocks*valueOf(blockSize)>>40) },
	}, map[string]any{"Blocks": humanize.Comma(blocks), "PresignedDays": s3.MaxShare.Hours() / 24})
}

func TestConstantsReferenceIsFresh(t *testing.T) {
	checkPage(t, "../internals/constants.md", "# Constants\n\n"+
		"Every metaserver applies each entry of the Raft log, so one huge request could stall all of them. Each request therefore has a limit, and larger work is split. "+
		"For example, a client sends the block list of a large object in *pages* of `MaxBlocksPerPage` blocks, and each page is one log entry.\n\n"+
		"This page has these Go constants with their comments. A *row* is one key and its value in the metadata; the [glossary](../concepts/glossary.md) explains further terms. "+
		"[Limits](../reference/limits.md) has what follows for users.\n\n"+
		"Unless its comment says otherwise, a request that exceeds a limit gets an error of the kind `too-large`, `limit-exceeded`, `busy` or `invalid-argument`.\n"+
		"\n## Protocol\n\n"+tableOfLimits(t, "protocol/limits.go")+
		"\n## Erasure codes\n\n"+tableOfLimits(t, "protocol/code.go", "protocol/limits.go")+
		"\n## Change feeds\n\n"+tableOfLimits(t, "protocol/feed.go")+
		"\n## Webhooks\n\n"+tableOfLimits(t, "protocol/webhook.go")+
		"\n## Admin port\n\n"+tableOfLimits(t, "metaserver/api/admin/limits.go"))
}

// tableOfLimits lists the constants in a file. They may use those in the files of uses, but no import.
func tableOfLimits(t *testing.T, path string, uses ...string) string {
	t.Helper()
	set := token.NewFileSet()
	var files []*ast.File
	for _, path := range append([]string{path}, uses...) {
		file, err := parser.ParseFile(set, "../../../../"+path, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
			group, ok := d.(*ast.GenDecl)
			return !ok || group.Tok != token.CONST || !group.Lparen.IsValid()
		})
		files = append(files, file)
	}
	pkg, err := new(types.Config).Check("limits", set, files, nil)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	b.WriteString("From `" + path + "`:\n\n| name | value | meaning |\n| --- | --- | --- |\n")
	for _, d := range files[0].Decls {
		for _, spec := range d.(*ast.GenDecl).Specs {
			v := spec.(*ast.ValueSpec)
			name, words := v.Names[0].Name, "See above."
			if v.Doc != nil {
				words = strings.Join(strings.Fields(v.Doc.Text()), " ")
			}
			value, exact := constant.Int64Val(constant.ToInt(pkg.Scope().Lookup(name).(*types.Const).Val()))
			if !exact {
				t.Fatalf("%s is no integer", name)
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", name, formatLimit(name, value), words)
		}
	}
	return b.String()
}

var countsBytes = regexp.MustCompile(`(Size|Bytes|Length|Metadata|Labels|ZstdWindow|MetaRequest|MetaAnswer|Body|CertificateName|ReaderName|Webhook(Name|URL|Token|CA))(Level\d)?$`)

// formatLimit writes a limit exactly, in the unit that its name implies.
func formatLimit(name string, value int64) string {
	const day, year = 24 * 3600 * 1000, 365 * 24 * 3600 * 1000
	switch {
	case strings.HasSuffix(name, "Ms") && value > year:
		return fmt.Sprintf("%d years", value/year)
	case strings.HasSuffix(name, "Ms") && value%day == 0:
		return fmt.Sprintf("%d days", value/day)
	case strings.HasSuffix(name, "Ms"):
		return (time.Duration(value) * time.Millisecond).String()
	case !countsBytes.MatchString(name):
		return humanize.Comma(value)
	}
	return formatBytes(value)
}

func formatBytes(value int64) string {
	switch {
	case value%(1<<20) == 0:
		return humanize.Comma(value>>20) + " MiB"
	case value%(1<<10) == 0:
		return humanize.Comma(value>>10) + " KiB"
	}
	return humanize.Comma(value) + " bytes"
}

// readConstants evaluates the constants of a package. Those that need an import or a type get an unknown value.
func readConstants(t *testing.T, folder string) *types.Scope {
	set := token.NewFileSet()
	files := parsePackage(t, set, folder)
	for _, file := range files {
		file.Decls = slices.DeleteFunc(file.Decls, func(d ast.Decl) bool {
			group, ok := d.(*ast.GenDecl)
			return !ok || group.Tok != token.CONST
		})
	}
	pkg, _ := (&types.Config{Error: func(error) {}}).Check(folder, set, files, nil)
	return pkg.Scope()
}

// parsePackage parses the files in a folder of the repository, except its tests.
func parsePackage(t *testing.T, set *token.FileSet, folder string) (files []*ast.File) {
	paths, err := filepath.Glob(filepath.Join("../../../..", folder, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(set, path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}
