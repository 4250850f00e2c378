package findings

import (
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

func (j *judge) judgeMixedNames() {
	var split, others []string
	for _, m := range j.MixedNames {
		if m.Folder == "" {
			others = append(others, m.Bucket)
			continue
		}
		split = append(split, m.Bucket)
		if len(split) > maxNamed {
			continue
		}
		short := slashes.Shorten(m.Folder)
		next := steps{
			advice.Run("if one application has written both, stop it, and take a snapshot", "snapshot", "create", m.Bucket),
			advice.Run("then merge the folders, which replaces objects of the same name", "mv", "-r", m.Bucket+"/"+m.Folder, m.Bucket+"/"+short),
			advice.Read("or give one of the folders another name").Else(),
		}
		j.add(advice.FolderInTwoForms, "bucket "+m.Bucket, next,
			"the bucket %s has the folders %s and %s, so S3 clients cannot list the first; release 0.7 stored new objects without the leading slash",
			m.Bucket, protocol.Quote(m.Folder), protocol.Quote(short))
	}
	if len(others) > 0 {
		next := steps{
			advice.Show("see the names with a slash", "ls", others[0]+"//"),
			advice.Read("if an application lists the prefix /, rename these with `ashlar mv`, and make it list without a prefix"),
		}
		j.add(advice.NamesInTwoForms, "", next, "there are names with and without a leading slash in %s: %s; the prefix / lists only the first kind",
			text.Count(len(others), "bucket"), strings.Join(others[:min(len(others), maxNamed)], ", "))
	}
}
