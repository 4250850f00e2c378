// Command manual writes the man pages and shell completions of the ashlar command for `make dist`, and its help as
// Markdown for `make site`. It is a program of its own, so that it can run on the machine that builds for other systems.
//
//	manual DIR VERSION DATE
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/cli"
	"github.com/ashlar/ashlar/cmd/internal/app"
)

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: manual DIR VERSION DATE")
		os.Exit(2)
	}
	root := cli.Root(app.New(app.Config{Out: io.Discard, Err: io.Discard, Env: func(string) (string, bool) { return "", false }}))
	if err := write(root, os.Args[1], edition{version: os.Args[2], date: os.Args[3]}); err != nil {
		fmt.Fprintln(os.Stderr, "manual:", err)
		os.Exit(1)
	}
}

func write(root *cobra.Command, dir string, e edition) error {
	man, completions := filepath.Join(dir, "man"), filepath.Join(dir, "completions")
	if err := errors.Join(os.MkdirAll(man, 0o755), os.MkdirAll(completions, 0o755)); err != nil {
		return err
	}
	script := filepath.Join(completions, root.Name())
	return errors.Join(
		writePages(root, man, e),
		writeMarkdown(root, filepath.Join(dir, "commands")),
		root.GenBashCompletionFileV2(script+".bash", true),
		root.GenZshCompletionFile(script+".zsh"),
		root.GenFishCompletionFile(script+".fish", true),
		root.GenPowerShellCompletionFileWithDesc(script+".ps1"),
	)
}

func writePages(c *cobra.Command, dir string, e edition) error {
	err := os.WriteFile(filepath.Join(dir, pageName(c)+".1"), []byte(formatPage(c, e)), 0o644)
	for _, sub := range subcommands(c) {
		err = errors.Join(err, writePages(sub, dir, e))
	}
	return err
}
