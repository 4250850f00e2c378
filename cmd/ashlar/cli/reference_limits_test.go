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
		"duration":   func(name string) string { return formatMilliseconds(valueOf(name)) },
		"objectSize": func(blockSize string) string { return fmt.Sprintf("%d TiB", blocks*valueOf(blockSize)>>40) },
	}, map[string]any{"Blocks": humanize.Comma(blocks), "PresignedDays": s3.MaxShare.Hours() / 24})
}

// formatMilliseconds writes a period in years or days, where those fit.
func formatMilliseconds(value int64) string {
	const day, year = 24 * 3600 * 1000, 365 * 24 * 3600 * 1000
	switch {
	case value > year:
		return fmt.Sprintf("%d years", value/year)
	case value%day == 0:
		return fmt.Sprintf("%d days", value/day)
	}
	return (time.Duration(value) * time.Millisecond).String()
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
	paths, err := filepath.Glob(filepath.Join("../../..", folder, "*.go"))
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
