// Package browse has the console's pages for buckets and their objects: listings, searches, sizes of folders,
// uploads, downloads, versions, the trash and snapshots. It does no authorization: the metaservers authorize every call
// for the signed-in user.
//
// Invariants, by name:
//
//   - Object names are passed in the query string. A path loses "//" and "..", and a form changes line breaks.
//   - Object content is never rendered as a document. It is sent as a sandboxed attachment, and only media keep their
//     content type (content.go).
//   - Conditional changes. A delete, rename or replacement applies only to the version that the page has shown.
//   - Bounded pages. A web page has at most web.PageRows rows. A scan for rows stops after scanTime, and the page shows
//     how far it got. A sorted page reads at most maxSorted rows. The sizes of folders and the preview of a restore are
//     added up in steps, one for each update of their page (scans.go).
//   - A zip file is complete or invalid. It gets its central directory only after every object was read whole (zip.go).
package browse

import (
	"embed"
	"html/template"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

//go:embed templates assets
var files embed.FS

// Section returns the pages below /buckets, without the settings of a bucket.
func Section() web.Section {
	uploads, zips := newUploads(), &zips{}
	sizes, previews := &sizeScans{}, &restorePreviews{}
	return web.Section{Files: files, Funcs: template.FuncMap{"cause": causeText}, Routes: []web.Route{
		{Pattern: "GET /buckets", Handle: listBuckets},
		{Pattern: "POST /buckets", Handle: createBucket},
		{Pattern: "POST /buckets/{bucket}/remove", Handle: deleteBucket},

		{Pattern: "GET /buckets/{bucket}", Handle: listObjects},
		{Pattern: "POST /buckets/{bucket}/folder", Handle: createFolder, GrantsNothing: true},
		{Pattern: "PUT /buckets/{bucket}/upload", Handle: uploads.receivePart, GrantsNothing: true, Stream: true, Operation: "ConsoleUpload"},
		{Pattern: "POST /buckets/{bucket}/upload/cancel", Handle: uploads.cancel, GrantsNothing: true},
		{Pattern: "POST /buckets/{bucket}/delete/review", Handle: reviewDeletion, GrantsNothing: true},
		{Pattern: "POST /buckets/{bucket}/delete", Handle: deleteSelection, GrantsNothing: true},
		{Pattern: "POST /buckets/{bucket}/rename", Handle: rename, GrantsNothing: true},
		{Pattern: "POST /buckets/{bucket}/job/cancel", Handle: cancelJob, GrantsNothing: true},

		{Pattern: "GET /buckets/{bucket}/object", Handle: showObject},
		{Pattern: "GET /buckets/{bucket}/content", Handle: sendContent, Stream: true, Operation: "ConsoleDownload"},
		{Pattern: "POST /buckets/{bucket}/zip", Handle: zips.send, GrantsNothing: true, Stream: true, Operation: "ConsoleZip"},
		{Pattern: "POST /buckets/{bucket}/object/share", Handle: share},
		{Pattern: "POST /buckets/{bucket}/object/restore", Handle: restoreObject, GrantsNothing: true},
		{Pattern: "POST /buckets/{bucket}/object/purge", Handle: deleteVersion, GrantsNothing: true},

		{Pattern: "GET /buckets/{bucket}/sizes", Handle: sizes.show},

		{Pattern: "GET /buckets/{bucket}/trash", Handle: listTrash},
		{Pattern: "POST /buckets/{bucket}/trash/restore", Handle: undelete, GrantsNothing: true},
		{Pattern: "POST /buckets/{bucket}/trash/empty", Handle: emptyTrash, Operator: true},

		{Pattern: "GET /buckets/{bucket}/snapshots", Handle: listSnapshots},
		{Pattern: "POST /buckets/{bucket}/snapshots", Handle: createSnapshot, GrantsNothing: true},
		{Pattern: "POST /buckets/{bucket}/snapshots/delete", Handle: deleteSnapshot},
		{Pattern: "POST /buckets/{bucket}/fork", Handle: forkBucket},
		{Pattern: "GET /buckets/{bucket}/restore", Handle: previews.show},
		{Pattern: "POST /buckets/{bucket}/restore", Handle: restorePrefix},
		{Pattern: "GET /buckets/{bucket}/undo", Handle: previews.showUndo},
		{Pattern: "POST /buckets/{bucket}/undo", Handle: undoChanges},
	}}
}
