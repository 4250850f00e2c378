// Package cmdutil has the flags, connections and formatting that several groups of commands share. It defines
// no command, and imports none of the groups.
package cmdutil
