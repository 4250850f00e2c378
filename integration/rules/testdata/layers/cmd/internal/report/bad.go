package report

import (
	_ "github.com/spf13/cobra"

	_ "github.com/ashlar/ashlar/cmd/ashlar/cli"
	_ "github.com/ashlar/ashlar/cmd/internal/app"
	_ "github.com/ashlar/ashlar/cmd/internal/setup/apply"
)
