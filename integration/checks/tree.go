package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// tree is the state of the repository's files at one moment. Paths are relative to the top folder, with slashes.
// It never changes, and is safe for concurrent use.
type tree struct {
	top   string
	files map[string]file
	// paths has the keys of files, sorted.
	paths []string
	// uncommitted has the entries of `git status`: two letters, a space and a path.
	uncommitted []string
	packages    map[string]*goPackage
	// toolchain describes the compiler, its flags, and the system.
	toolchain string
}

type file struct {
	size     int64
	mode     fs.FileMode
	modified time.Time
	hash     string
}

// goPackage has the folders of a package's imports within this module, under all build tags that jobs use.
type goPackage struct {
	imports, testImports []string
	embedded             []string
	// testFiles has those that are built without the mutants.
	testFiles []string
}

func hashOf(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:12])
}

func output(name string, args ...string) ([]byte, error) {
	var complaint bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", name, args[0], err, &complaint)
	}
	return out, nil
}

func readTree() (*tree, error) {
	top, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	compiler, err := output("go", "env", "GOVERSION", "GOFLAGS", "GOOS", "GOARCH", "GOAMD64", "GOEXPERIMENT", "GODEBUG")
	if err != nil {
		return nil, err
	}
	system, err := output("uname", "-s", "-r")
	if err != nil {
		return nil, err
	}
	t := &tree{top: top, packages: map[string]*goPackage{}, toolchain: hashOf(string(compiler), string(system), fmt.Sprint(os.Getuid()))}
	if t, err = t.reread(); err != nil {
		return nil, err
	}
	if err := t.addPackages(scenarioTags); err != nil {
		return nil, err
	}
	return t, t.addPackages(mutantTags)
}

// reread returns the tree with the files as they are now, and the same packages. It includes the files that Git neither
// tracks nor ignores.
func (t *tree) reread() (*tree, error) {
	listed, err := output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	status, err := output("git", "--no-optional-locks", "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all")
	if err != nil {
		return nil, err
	}
	now := *t
	now.uncommitted = splitAtZeros(status)
	now.files = map[string]file{}
	for _, name := range splitAtZeros(listed) {
		info, err := os.Stat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		f := t.files[name]
		isSame := f.size == info.Size() && f.mode == info.Mode() && f.modified.Equal(info.ModTime())
		if !isSame && !info.IsDir() {
			content, err := os.ReadFile(name)
			if err != nil {
				return nil, err
			}
			f = file{info.Size(), info.Mode(), info.ModTime(), hashOf(string(content), (info.Mode() & 0o100).String())}
		}
		now.files[name] = f
	}
	now.paths = slices.Sorted(maps.Keys(now.files))
	return &now, nil
}

func splitAtZeros(text []byte) []string {
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == 0 })
}

// checkCodeUntouched also notices an edit that has been undone, which the compiler may have seen.
func (t *tree) checkCodeUntouched() error {
	now, err := t.reread()
	if err != nil {
		return err
	}
	for _, name := range slices.Concat(t.paths, now.paths) {
		if isCode(name) && !strings.Contains(name, "/testdata/") && !t.files[name].modified.Equal(now.files[name].modified) {
			return fmt.Errorf("%s has changed since the run began; start it again, or run it in a clone", name)
		}
	}
	return nil
}

func isCode(name string) bool { return path.Ext(name) != ".md" && !isWithin(name, ".ci") }

func (t *tree) addPackages(tags string) error {
	const fields = "Dir,Module,Imports,TestImports,XTestImports,EmbedFiles,TestGoFiles,XTestGoFiles"
	listed, err := output("go", "list", tags, "-json="+fields, "./...")
	if err != nil {
		return err
	}
	for decoder := json.NewDecoder(bytes.NewReader(listed)); decoder.More(); {
		var found struct {
			Dir                                                                       string
			Module                                                                    struct{ Path string }
			Imports, TestImports, XTestImports, EmbedFiles, TestGoFiles, XTestGoFiles []string
		}
		if err := decoder.Decode(&found); err != nil {
			return err
		}
		dir, _ := t.relative(found.Dir)
		if t.packages[dir] == nil {
			t.packages[dir] = &goPackage{testFiles: slices.Concat(found.TestGoFiles, found.XTestGoFiles)}
		}
		p := t.packages[dir]
		p.imports = append(p.imports, keepOwn(found.Module.Path, found.Imports)...)
		p.testImports = append(p.testImports, keepOwn(found.Module.Path, slices.Concat(found.TestImports, found.XTestImports))...)
		p.embedded = append(p.embedded, found.EmbedFiles...)
	}
	return nil
}

func keepOwn(module string, imports []string) (folders []string) {
	for _, imported := range imports {
		if folder, isOwn := strings.CutPrefix(imported, module+"/"); isOwn {
			folders = append(folders, folder)
		}
	}
	return folders
}

// relative converts an absolute path, and reports whether it lies in the repository.
func (t *tree) relative(absolute string) (string, bool) {
	name, err := filepath.Rel(t.top, absolute)
	return filepath.ToSlash(name), err == nil && filepath.IsLocal(name)
}

// listBelow returns the files in a folder and in those below it.
func (t *tree) listBelow(folder string) []string {
	if folder == "." {
		return t.paths
	}
	first, _ := slices.BinarySearch(t.paths, folder+"/")
	end, _ := slices.BinarySearch(t.paths, folder+string('/'+1))
	return t.paths[first:end]
}

// hashFiles hashes the names and contents of the files below a folder for which keep is true.
func (t *tree) hashFiles(folder string, keep func(name string) bool) string {
	var parts []string
	for _, name := range t.listBelow(folder) {
		if keep(name) {
			parts = append(parts, name, t.files[name].hash)
		}
	}
	return hashOf(parts...)
}

// listImported returns the packages, and all that they import directly or not, sorted.
func (t *tree) listImported(pkgs ...string) []string {
	found := map[string]bool{}
	var visit func(pkgs []string)
	visit = func(pkgs []string) {
		for _, pkg := range pkgs {
			if !found[pkg] && t.packages[pkg] != nil {
				found[pkg] = true
				visit(t.packages[pkg].imports)
			}
		}
	}
	visit(pkgs)
	return slices.Sorted(maps.Keys(found))
}

// listLinked returns the packages in the test binary of a package.
func (t *tree) listLinked(pkg string) []string {
	if t.packages[pkg] == nil {
		return nil
	}
	return t.listImported(append([]string{pkg}, t.packages[pkg].testImports...)...)
}

// findPackage returns the folder of the nearest package above a file.
func (t *tree) findPackage(name string) string {
	dir := path.Dir(name)
	for dir != "." && t.packages[dir] == nil {
		dir = path.Dir(dir)
	}
	return dir
}

func (t *tree) listTested() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.packages)), func(pkg string) bool { return len(t.packages[pkg].testFiles) == 0 })
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// listTests reads the source, so that no binary has to be linked for a list of jobs.
func (t *tree) listTests(pkg string) (tests []string, err error) {
	for _, name := range t.packages[pkg].testFiles {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(t.top, pkg, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, declared := range file.Decls {
			if f, ok := declared.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
				tests = append(tests, f.Name.Name)
			}
		}
	}
	return tests, nil
}
