package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
)

const (
	scenarioTags = "-tags=scenarios,pebblegozstd"
	mutantTags   = "-tags=mutants,pebblegozstd"
)

// variant is one way to compile.
type variant struct{ isRaced, hasMutants bool }

func (j job) testVariant() variant { return variant{j.has(withRace), j.has(withMutants)} }

func (j job) commandVariant() variant { return variant{isRaced: j.has(racedServers)} }

// programs has the binaries that some jobs need.
type programs struct {
	dir string
	// flags go to each build.
	flags    []string
	tests    map[variant]map[string]string
	commands map[variant]string
}

// build compiles only what the jobs run.
func (p *programs) build(ctx context.Context, w io.Writer, t *tree, jobs []job) error {
	p.tests, p.commands = map[variant]map[string]string{}, map[variant]string{}
	for _, j := range jobs {
		if j.pkg == makeTarget {
			continue
		}
		if p.tests[j.testVariant()] == nil {
			p.tests[j.testVariant()] = map[string]string{}
		}
		p.tests[j.testVariant()][j.pkg] = ""
		if v := j.commandVariant(); t.usesCommand(j) {
			p.commands[v] = filepath.Join(p.dir, fmt.Sprint("command-", v.isRaced), "ashlar")
		}
	}
	for v, binary := range p.commands {
		fmt.Fprintf(w, "building the command%s\n", v)
		if err := p.compile(ctx, v, "build", "-o", binary, "./"+commandPackage); err != nil {
			return err
		}
	}
	for v, binaries := range p.tests {
		fmt.Fprintf(w, "linking the tests of %d packages%s\n", len(binaries), v)
		if err := p.link(ctx, v, binaries); err != nil {
			return err
		}
	}
	return nil
}

func (v variant) String() (text string) {
	if v.isRaced {
		text += ", with the race detector"
	}
	if v.hasMutants {
		text += ", with mutants"
	}
	return text
}

// link fills in the path of each package's binary. `go test -c` names it after the last element of the package's path, so
// packages that share that name go to different folders.
func (p *programs) link(ctx context.Context, v variant, binaries map[string]string) error {
	namesakes, byFolder := map[string]int{}, map[string][]string{}
	for _, pkg := range slices.Sorted(maps.Keys(binaries)) {
		name := path.Base(pkg)
		folder := filepath.Join(p.dir, fmt.Sprint(v.isRaced, "-", v.hasMutants), strconv.Itoa(namesakes[name]))
		namesakes[name]++
		byFolder[folder] = append(byFolder[folder], "./"+pkg)
		binaries[pkg] = filepath.Join(folder, name+".test")
	}
	for folder, pkgs := range byFolder {
		if err := p.compile(ctx, v, "test", append([]string{"-c", "-ldflags=-s -w", "-o", folder + "/"}, pkgs...)...); err != nil {
			return err
		}
	}
	return nil
}

func (p *programs) compile(ctx context.Context, v variant, verb string, args ...string) error {
	tags := scenarioTags
	if v.hasMutants {
		tags = mutantTags
	}
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{verb, tags, fmt.Sprint("-race=", v.isRaced)}, p.flags, args)...)
	cmd.Env = append(cmd.Environ(), "GOGC="+os.Getenv(toolGCVariable))
	if v.isRaced {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	}
	endWithRunner(cmd)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("the tree does not compile: %w\n%s", err, out)
	}
	return nil
}
