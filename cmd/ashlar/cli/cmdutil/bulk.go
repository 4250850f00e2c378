package cmdutil

import (
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
)

const (
	// maxBulkBudget bounds the memory budget of a command that moves many objects, in bytes. It is that of a gateway with
	// default settings.
	maxBulkBudget = 256 << 20
	// bulkShare is the memory of the process divided by the most that this budget may take.
	bulkShare = 32
)

// UseAllDisks lets the memory budgets of the next client grow with the cluster. It is for commands that move many objects.
func UseAllDisks(a *app.App) {
	a.MaxMemoryBudget = min(maxBulkBudget, gateway.FindResources().Memory/bulkShare)
}
