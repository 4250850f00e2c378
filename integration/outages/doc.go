// Package outages tests that every long command outlasts an outage. The command runs as a process, and reaches real
// servers through a link that fails at a chosen request.
package outages
