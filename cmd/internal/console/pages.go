package console

import (
	"github.com/ashlar/ashlar/cmd/internal/console/audit"
	"github.com/ashlar/ashlar/cmd/internal/console/browse"
	"github.com/ashlar/ashlar/cmd/internal/console/bucketsettings"
	"github.com/ashlar/ashlar/cmd/internal/console/cluster"
	"github.com/ashlar/ashlar/cmd/internal/console/explain"
	"github.com/ashlar/ashlar/cmd/internal/console/identity"
	"github.com/ashlar/ashlar/cmd/internal/console/keys"
	"github.com/ashlar/ashlar/cmd/internal/console/load"
	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

// Sections lists the pages of the console.
func Sections(history *overview.History) []web.Section {
	return []web.Section{
		overview.Section(history),
		browse.Section(),
		keys.Section(),
		identity.Section(),
		load.Section(),
		cluster.Section(),
		explain.Section(),
		bucketsettings.Section(),
		audit.Section(),
	}
}
