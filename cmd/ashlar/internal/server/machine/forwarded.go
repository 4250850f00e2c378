package machine

import "github.com/ashlar/ashlar/cmd/ashlar/internal/server/monitor"

// PathFacts is monitor.PathFacts.
const PathFacts = monitor.PathFacts
