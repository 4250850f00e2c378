package cli

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func configCommand(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show the configuration",
	}
	var resolved bool
	view := &cobra.Command{
		Use:   "view",
		Short: "Print the configuration file, or every setting and its source",
		Long: "view prints the configuration file. With --resolved it prints every setting of every command, with\n" +
			"its value and the place where the value comes from. If several places have a value, the command\n" +
			"line comes first, then the environment, then the file, and then the default. Secrets are hidden.",
		Example: "  ashlar config view\n  ashlar config view --resolved",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if resolved {
				return viewResolved(a, cmd)
			}
			return viewFile(a)
		},
	}
	view.Flags().BoolVar(&resolved, "resolved", false, "print every setting, its value and its source")
	cmd.AddCommand(view)
	return cmd
}

func viewFile(a *app.App) error {
	file := a.Places().File
	if file == "" {
		return protocol.Errorf(protocol.NotFound,
			"there is no configuration file; create %s, or see all settings with `ashlar config view --resolved`", a.ConfigFile)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	text, err = config.HideSecrets(text)
	if err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(map[string]string{"file": file, "text": string(text)})
	}
	a.Screen.Printf("# %s\n%s", file, text)
	return nil
}

func viewResolved(a *app.App, cmd *cobra.Command) error {
	all, err := config.ResolveAll(cmd, a.Places())
	if err != nil {
		return err
	}
	if a.Screen.JSON {
		return a.Screen.PrintJSON(all)
	}
	rows := [][]string{{"SETTING", "VALUE", "SOURCE"}}
	for _, s := range all {
		rows = append(rows, []string{s.Key, text.SafeName(s.Value), s.Source})
	}
	return a.Screen.PrintTable(rows)
}
