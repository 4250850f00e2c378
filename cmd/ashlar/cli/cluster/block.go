package cluster

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/cli/cmdutil"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// BlockCommand returns `ashlar block`.
func BlockCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "block",
		Short: "Store, read and describe single blocks",
		Long: "block reads and writes single blocks. Objects consist of blocks. A block has up to 16 MiB, and its\n" +
			"name is the hash of its bytes. A block that no object refers to is garbage collected.\n\n" + hashHelp,
	}
	cmd.AddCommand(
		&cobra.Command{
			Use: "put FILE|-", Example: "  ashlar block put notes.txt", Short: "Store one block and print its hash", Args: cobra.ExactArgs(1),
			Long: "put stores one block and prints its hash. The cluster deletes the block within minutes,\nunless an object refers to it.",
			RunE: func(cmd *cobra.Command, args []string) error { return putBlock(cmd.Context(), a, args[0]) },
		},
		&cobra.Command{
			Use: "get HASH [FILE|-]", Example: "  ashlar block get 7dbfe26f845c notes.txt",
			Short: "Read one block, to standard output by default", Args: cobra.RangeArgs(1, 2),
			RunE: runForBlock(a, getBlock),
		},
		&cobra.Command{
			Use: "stat HASH", Example: "  ashlar block stat 7dbfe26f845c",
			Short: "Show the state, references and copies of one block", Args: cobra.ExactArgs(1),
			RunE: runForBlock(a, statBlock),
		},
		blockCatCommand(a),
	)
	return cmd
}

func putBlock(ctx context.Context, a *app.App, from string) error {
	in := terminal.Interruptible(ctx, a.In)
	if from != "-" {
		f, err := os.Open(from)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	plain, err := io.ReadAll(io.LimitReader(in, protocol.MaxBlockSize+1))
	if err != nil {
		return err
	}
	if len(plain) > protocol.MaxBlockSize {
		return protocol.Errorf(protocol.TooLarge, "the input is larger than a block, which has at most %s; store it as an object with `ashlar put`",
			text.Size(protocol.MaxBlockSize))
	}
	return a.WithClient(ctx, func(c *client.Client) error {
		hash, err := c.PutBlock(ctx, plain)
		if err != nil {
			return err
		}
		if a.Screen.JSON {
			return a.Screen.PrintJSONLine(map[string]any{"hash": hash, "size": len(plain)})
		}
		a.Screen.Printf("%s\n", hash)
		return nil
	})
}

// runForBlock makes the RunE of a command whose first argument is a hash. run gets the other arguments.
func runForBlock(a *app.App, run func(context.Context, *app.App, *client.Client, protocol.Hash, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		hash, err := query.CompleteHash(cmd.Context(), a, args[0])
		if err != nil {
			return err
		}
		return cmdutil.WithClient(cmd, a, func(c *client.Client) error { return run(cmd.Context(), a, c, hash, args[1:]) })
	}
}

func getBlock(ctx context.Context, a *app.App, c *client.Client, hash protocol.Hash, to []string) error {
	plain, err := c.GetBlock(ctx, hash)
	if err != nil {
		return err
	}
	if len(to) == 0 || to[0] == "-" {
		_, err = a.Out.Write(plain)
		return err
	}
	return localfs.SaveFile(to[0], localfs.Item{}, false, func(w io.Writer) error {
		_, err := w.Write(plain)
		return err
	})
}

func statBlock(ctx context.Context, a *app.App, c *client.Client, hash protocol.Hash, _ []string) error {
	s, err := c.StatBlock(ctx, hash)
	if err != nil {
		return err
	}
	rows := [][]string{
		{"hash", s.Hash.String()},
		{"phase", s.Phase + ", " + text.Count(uint64(s.References), "reference")},
		{"size", text.Size(uint64(s.PlainSize)) + ", stored as " + text.Size(uint64(s.StoredSize))},
		{"copies", report.CopiesText(uint32(s.Redundancy), s.ReferencesByRedundancy)},
		{"floor", s.Floor.String()},
		{"wanted on", fmt.Sprint(s.Wanted)},
	}
	rows = append(rows, copyRows("copy", s.Copies)...)
	rows = append(rows, stripeRows(s.Code, s.Strength, s.Stripes)...)
	rows = append(rows, copyRows("drop", s.Drops)...)
	if len(s.Pending) > 0 {
		rows = append(rows, []string{"pending", fmt.Sprint(s.Pending)})
	}
	return a.Screen.PrintResultTable(s, rows)
}

func copyRows(what string, list []client.BlockCopy) [][]string {
	var rows [][]string
	for _, c := range list {
		line := fmt.Sprintf("node %s at %s", c.Node, c.Version)
		if what == "copy" && !c.Trusted {
			line += ", not trusted"
		}
		rows = append(rows, []string{what, line})
	}
	return rows
}

const hashHelp = "HASH is the hash of a block, or at least its first 12 digits, as messages and the audit log show them."
