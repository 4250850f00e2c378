package rules

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Generated is the proto sources of one package and the folders that protoc looks into.
type Generated struct {
	// Source and Include are slash-separated paths below the tree's root. Source is a pattern.
	Source  string
	Include []string
}

// Sources lists what `make generate` generates from.
var Sources = []Generated{
	{"protocol/pb/*.proto", []string{"protocol/pb"}},
	{"metaserver/state/record/*.proto", []string{"protocol/pb", "metaserver/state/record"}},
}

// plugins are built at the versions that go.mod pins.
var plugins = []string{
	"google.golang.org/protobuf/cmd/protoc-gen-go",
	"github.com/planetscale/vtprotobuf/cmd/protoc-gen-go-vtproto",
}

// Generate runs protoc for all Sources of the tree at root and writes into out. It builds
// the plugins into bin.
func Generate(root, bin, out string) error {
	if _, err := RunGo(root, append([]string{"build", "-o", bin + string(filepath.Separator)}, plugins...)...); err != nil {
		return err
	}
	for _, g := range Sources {
		args := []string{
			"--plugin=" + filepath.Join(bin, "protoc-gen-go"),
			"--plugin=" + filepath.Join(bin, "protoc-gen-go-vtproto"),
			"--go_out=" + out, "--go_opt=module=" + Module,
			"--go-vtproto_out=" + out, "--go-vtproto_opt=module=" + Module + ",features=marshal+unmarshal+size",
		}
		for _, dir := range g.Include {
			args = append(args, "-I", filepath.Join(root, filepath.FromSlash(dir)))
		}
		files, err := filepath.Glob(filepath.Join(root, filepath.FromSlash(g.Source)))
		if err != nil {
			return err
		}
		cmd := exec.Command("protoc", append(args, files...)...)
		if text, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("protoc %s: %w\n%s", g.Source, err, text)
		}
	}
	return nil
}

// GenerateAssembly runs the generator of the assembly for MD5 in the tree at root, and writes into out.
func GenerateAssembly(root, out string) error {
	const dir = "client/s3/internal/md5lanes"
	text, err := RunGo(root, "run", "./"+dir+"/gen")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(out, dir), 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, dir, "compress_amd64.s"), []byte(text), 0o644)
}

// CheckFresh compares the generated files below fresh with those below root. It ignores
// the line with protoc's version, which differs between machines.
func CheckFresh(root, fresh string) ([]Finding, error) {
	var out []Finding
	err := walkFiles(fresh, func(rel string) error {
		want, err := os.ReadFile(filepath.Join(fresh, filepath.FromSlash(rel)))
		if err != nil {
			return err
		}
		got, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(rel)))
		if err != nil || !bytes.Equal(withoutProtoc(got), withoutProtoc(want)) {
			out = append(out, Finding{rel, "is stale: run `make generate` and commit the result"})
		}
		return nil
	})
	return out, err
}

func withoutProtoc(text []byte) []byte {
	var kept []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "// ") || !strings.Contains(line, "protoc  ") {
			kept = append(kept, line)
		}
	}
	return []byte(strings.Join(kept, ""))
}
