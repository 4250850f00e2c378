package main

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// inputs has a fingerprint for each thing that a job depends on. A key is a kind, a space and a name.
type inputs map[string]string

// The kinds of inputs.
const (
	// toolchainInput has no name.
	toolchainInput = "toolchain"
	// sourceInput is a package's source, with all that it imports.
	sourceInput = "source"
	// testsInput is the source of a package's test binary.
	testsInput = "tests"
	// packageInput is all files of one package, with its testdata and scripts.
	packageInput = "package"
	// fileInput is the content of a file, or the names in a folder.
	fileInput = "file"
	// folderInput is all files below a folder.
	folderInput = "folder"
	// codeInput has no name. It is all files but the pages and the scripts and lists of the checks.
	codeInput = "code"
	// uncommittedInput is how the files below a path differ from Git's index and its last commit, which some tests read.
	uncommittedInput = "uncommitted"
	programInput     = "program"
	// allProgramsInput has no name. It stands for what a shell may run.
	allProgramsInput = "programs"
	variableInput    = "variable"
	// roundInput has no name. Its value is the round of the search.
	roundInput = "round"
)

const (
	commandPackage = "cmd/ashlar"
	// clusterPackage gives tests the command.
	clusterPackage = "integration/cluster"
)

var (
	// Go's log does not show what a child process reads. Tests give other programs files from these folders.
	readByPrograms = []string{"folder deploy", "folder integration/testdata"}
	// readByProgram has what some programs read besides.
	readByProgram = map[string][]string{
		"git":  {"folder .", "uncommitted ."},
		"make": {"folder .", "uncommitted .", allProgramsInput},
		"go":   {codeInput},
		"sh":   {allProgramsInput},
		"bash": {allProgramsInput},
	}
	// ignoredVariables differ from one shell to the next, or count through the programs that they lead to.
	ignoredVariables = []string{"PATH", "PWD", "CI", clientsVariable}
)

// fingerprinter gives the inputs their values for one tree, and remembers them. It is safe for concurrent use.
type fingerprinter struct {
	*tree
	round string
	known sync.Map
}

// take returns the inputs with these keys, as they are now.
func (f *fingerprinter) take(keys []string) inputs {
	taken := inputs{}
	for _, key := range keys {
		taken[key] = f.fingerprint(key)
	}
	return taken
}

// findChange returns an input that has another value now, or "".
func (f *fingerprinter) findChange(earlier inputs) string {
	for _, key := range slices.Sorted(maps.Keys(earlier)) {
		if f.fingerprint(key) != earlier[key] {
			return key
		}
	}
	return ""
}

func (f *fingerprinter) fingerprint(key string) string {
	value, isKnown := f.known.Load(key)
	if !isKnown {
		value, _ = f.known.LoadOrStore(key, f.compute(key))
	}
	return value.(string)
}

func (f *fingerprinter) compute(key string) string {
	switch kind, name, _ := strings.Cut(key, " "); kind {
	case toolchainInput:
		return hashOf(f.toolchain, f.files["go.mod"].hash, f.files["go.sum"].hash)
	case sourceInput:
		return f.hashSources(f.listImported(name))
	case testsInput:
		return f.hashSources(f.listLinked(name))
	case packageInput:
		return f.hashFiles(name, func(file string) bool { return f.findPackage(file) == name })
	case fileInput:
		return hashOf(append(f.listNames(name), f.files[name].hash)...)
	case folderInput:
		return f.hashFiles(name, func(string) bool { return true })
	case codeInput:
		return f.hashFiles(".", isCode)
	case uncommittedInput:
		return hashOf(slices.DeleteFunc(slices.Clone(f.uncommitted), func(entry string) bool { return name != "." && !isWithin(entry[3:], name) })...)
	case programInput:
		return hashPrograms(name)
	case allProgramsInput:
		return hashPrograms("*")
	case variableInput:
		return hashOf(os.Getenv(name))
	case roundInput:
		return f.round
	}
	return "unknown"
}

func (f *fingerprinter) hashSources(pkgs []string) string {
	var parts []string
	for _, pkg := range pkgs {
		for _, file := range f.listBelow(pkg) {
			name := file[len(pkg)+1:]
			isSource := path.Ext(name) == ".s" || (path.Ext(name) == ".go" && !strings.HasSuffix(name, "_test.go"))
			if (isSource && !strings.Contains(name, "/")) || slices.Contains(f.packages[pkg].embedded, name) {
				parts = append(parts, file, f.files[file].hash)
			}
		}
	}
	return hashOf(parts...)
}

// listNames returns what a listing of the folder shows.
func (f *fingerprinter) listNames(folder string) (names []string) {
	for _, file := range f.listBelow(folder) {
		name, _, _ := strings.Cut(strings.TrimPrefix(file, folder+"/"), "/")
		names = append(names, name)
	}
	return slices.Compact(names)
}

func listProgramFolders() []string {
	folders := slices.Concat(filepath.SplitList(os.Getenv(clientsVariable)), filepath.SplitList(os.Getenv("PATH")))
	return slices.DeleteFunc(folders, func(folder string) bool { return !filepath.IsAbs(folder) })
}

// hashPrograms takes the size and the date of each program that matches. A program in Python changes with its libraries,
// whose folder gets a new date when one is installed.
func hashPrograms(pattern string) string {
	var parts []string
	// A folder may be in PATH twice.
	isSeen := map[string]bool{}
	for _, folder := range listProgramFolders() {
		if isSeen[folder] {
			continue
		}
		isSeen[folder] = true
		files, _ := filepath.Glob(filepath.Join(folder, pattern))
		if len(files) > 0 {
			libraries, _ := filepath.Glob(filepath.Join(folder, "../lib/python*/site-packages"))
			files = append(files, libraries...)
		}
		for _, file := range files {
			if info, err := os.Stat(file); err == nil {
				parts = append(parts, fmt.Sprint(file, info.Size(), info.ModTime().UnixNano()))
			}
		}
	}
	return hashOf(parts...)
}

// listInputs returns the keys of all that a job has depended on. testLog is what the test has written to -test.testlogfile.
func (t *tree) listInputs(j job, testLog string) []string {
	keys := append(t.readTestLog(j, testLog), toolchainInput, fileInput+" integration/checks/execute.go")
	if j.pkg == makeTarget {
		keys = append(keys, programInput+" make")
	} else {
		keys = append(keys, packageInput+" "+j.pkg, testsInput+" "+j.pkg)
	}
	if t.usesCommand(j) {
		keys = append(keys, sourceInput+" "+commandPackage)
	}
	for _, word := range j.words {
		os.Expand(word, func(name string) string {
			keys = append(keys, variableInput+" "+name)
			return ""
		})
	}
	for _, key := range keys {
		if program, isProgram := strings.CutPrefix(key, programInput+" "); isProgram {
			keys = slices.Concat(keys, readByPrograms, readByProgram[program])
		}
	}
	if j.has(racedServers) {
		keys = append(keys, fileInput+" integration/checks/races.go")
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// withoutProduct returns the keys for a job with the option ignoresProduct.
func withoutProduct(keys []string) []string {
	keys = slices.DeleteFunc(keys, func(key string) bool {
		kind, _, _ := strings.Cut(key, " ")
		isAllFiles := key == "folder ." || kind == codeInput || kind == uncommittedInput
		return isAllFiles || kind == sourceInput || kind == testsInput || strings.HasSuffix(key, ".go")
	})
	for _, packaging := range []string{"Makefile", "Dockerfile", "README.md", "deploy"} {
		keys = append(keys, fileInput+" "+packaging, folderInput+" "+packaging, uncommittedInput+" "+packaging)
	}
	return keys
}

func (t *tree) usesCommand(j job) bool { return slices.Contains(t.listLinked(j.pkg), clusterPackage) }

// readTestLog returns the files of the repository, the programs and the variables that a test has looked at.
func (t *tree) readTestLog(j job, testLog string) []string {
	keys, dir, programFolders := map[string]bool{}, filepath.Join(t.top, j.pkg), listProgramFolders()
	for entry := range strings.Lines(testLog) {
		action, name, _ := strings.Cut(strings.TrimSuffix(entry, "\n"), " ")
		absolute := filepath.Clean(name)
		if !filepath.IsAbs(name) {
			absolute = filepath.Join(dir, name)
		}
		switch action {
		case "chdir":
			dir = absolute
		case "getenv":
			if !isOurVariable(name) && !slices.Contains(ignoredVariables, name) {
				keys[variableInput+" "+name] = true
			}
		case "open", "stat":
			if file, isInside := t.relative(absolute); isInside {
				keys[fileInput+" "+file] = true
			} else if slices.Contains(programFolders, filepath.Dir(absolute)) {
				keys[programInput+" "+filepath.Base(absolute)] = true
			}
		}
	}
	return slices.Collect(maps.Keys(keys))
}
