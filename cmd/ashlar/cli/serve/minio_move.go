package serve

import (
	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/minio/miniomode"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func minioMoveCommand(a *app.App) *cobra.Command {
	var order movestatus.Order
	cmd := &cobra.Command{
		Use:   "move [pause|resume|CHOICE]",
		Short: "Show and control the move from MinIO",
		Long: "move shows how far the move from MinIO is. If the move is blocked, it says why, and lists the choices.\n" +
			"Run it on the server's machine, as the server's user.\n\n" +
			"pause stops the copy until resume, also across restarts. resume also makes a blocked move try again at\n" +
			"once. CHOICE is a value that the move has offered. Clients are served all the time.",
		Example: "  ashlar minio move\n  ashlar minio move pause\n  ashlar minio move resume --until photos/2024\n  ashlar minio move free-5d41402a",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				order.Choice = args[0]
			}
			if order.Until != "" && order.Choice != movestatus.Resume {
				return protocol.Errorf(protocol.InvalidArgument, "--until applies only to `ashlar minio move resume`")
			}
			login, err := miniomode.FindMovingServer(cmd.Context(), a)
			if err != nil {
				return err
			}
			var status movestatus.Status
			if err := control.Call(cmd.Context(), login, movestatus.Path, order, &status); err != nil {
				return err
			}
			return printMove(a, status)
		},
	}
	cmd.Flags().StringVar(&order.Until, "until", "", "pause again after this `bucket/name`, which need not exist")
	return cmd
}

func printMove(a *app.App, s movestatus.Status) error {
	switch {
	case a.Screen.JSON:
		return a.Screen.PrintJSON(s)
	case s.State == movestatus.Ended:
		a.Screen.Printf("No move from MinIO is under way.\n")
		if s.LeftOut > 0 {
			a.Screen.Printf("The move has ended without %s, such as objects, settings or rights. The server's log says how to list them.\n",
				text.Count(s.LeftOut, "item"))
		}
	}
	for _, f := range s.Findings() {
		for _, line := range report.FindingsOf([]*pb.Finding{a.Place().Complete(f)})[0].Lines() {
			a.Screen.Printf("%s\n", line)
		}
	}
	return nil
}
