package cmdutil

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// BindVersionID adds the flag --version-id. verb says what the command does with the version.
func BindVersionID(cmd *cobra.Command, id *string, verb string) {
	cmd.Flags().StringVar(id, "version-id", "", verb+" the version with this `id`, as ls --versions prints it")
	cmd.PreRunE = refuseEmptyVersionID
}

// refuseEmptyVersionID keeps a script with an unset variable from using the current object.
func refuseEmptyVersionID(cmd *cobra.Command, _ []string) error {
	if f := cmd.Flags().Lookup("version-id"); f.Changed && f.Value.String() == "" {
		return protocol.Errorf(protocol.InvalidArgument, "--version-id is empty; give an id that `ashlar ls --versions` prints, or leave the flag out")
	}
	return nil
}

// AddVersion appends the option for a flag that takes a log version, unless its value is empty.
func AddVersion(opts []client.Option, input string, option func(client.Version) client.Option) ([]client.Option, error) {
	if input == "" {
		return opts, nil
	}
	v, err := protocol.ParseVersion(input)
	return append(opts, option(v)), err
}
