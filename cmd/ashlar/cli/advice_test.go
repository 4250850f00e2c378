package cli

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestAdvisedCommands: the tree of commands accepts the arguments that the source gives to a step. Nothing is run.
func TestAdvisedCommands(t *testing.T) {
	tier.Need(t, tier.CI)
	count := 0
	check := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || !strings.Contains(readPage(t, path), "advice.") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			args := advisedArguments(node)
			if len(args) == 0 {
				continue
			}
			count++
			if err := (pageCommand{args: args}).check(); err != nil {
				t.Errorf("%s: ashlar %s: %v", path, strings.Join(args, " "), err)
			}
		}
		return nil
	}
	for _, dir := range []string{"../..", "../../../metaserver"} {
		if err := filepath.WalkDir(dir, check); err != nil {
			t.Fatal(err)
		}
	}
	if count < 40 {
		t.Errorf("only %d commands were found", count)
	}
}

// advisedArguments returns the arguments of a call that makes a step, with "1" for each computed one.
func advisedArguments(node ast.Node) (args []string) {
	call, isCall := node.(*ast.CallExpr)
	if !isCall || call.Ellipsis.IsValid() || !slices.Contains([]string{"advice.Run", "advice.RunOnFolders", "advice.Show"}, types.ExprString(call.Fun)) {
		return nil
	}
	for _, arg := range call.Args[1:] {
		word, err := strconv.Unquote(types.ExprString(arg))
		if err != nil {
			word = "1"
		}
		args = append(args, word)
	}
	return args
}
