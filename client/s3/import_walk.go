package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

// SourceVersion is an object version or a delete marker of another store.
type SourceVersion struct {
	Place ImportPlace
	// Name includes the prefix of Place. ID is empty in a bucket without versioning.
	Name, ID string
	Size     int64

	store  remote.Source
	listed remote.Version
}

// Walk calls visit for every object version that an import of these buckets or prefixes would copy; none means all
// buckets. It only reads. If a listing fails, Walk calls failed and continues with the next bucket or prefix. An error
// from visit stops the walk.
func (from ImportSource) Walk(ctx context.Context, places []ImportPlace, visit func(SourceVersion) error, failed func(ImportPlace, error)) error {
	store, err := from.open(ctx)
	if err != nil {
		return err
	}
	defer store.Close()
	if places, err = placesOrAll(ctx, store, places); err != nil {
		return err
	}
	for _, place := range places {
		versioned, err := hasVersions(ctx, store, place.Bucket)
		if err != nil {
			failed(place, err)
			continue
		}
		for versions, err := range store.Names(ctx, remote.Listing{Bucket: place.Bucket, Prefix: place.Prefix, After: place.After, Versions: versioned}) {
			if err != nil {
				failed(place, err)
			}
			for _, v := range versions {
				if v.Err != nil {
					failed(place, fmt.Errorf("%s: %w", protocol.Quote(v.Name), v.Err))
				} else if err := visit(SourceVersion{Place: place, Name: v.Name, ID: v.ID, Size: v.Size, store: store, listed: v}); err != nil {
					return err
				}
			}
		}
	}
	return context.Cause(ctx)
}

func hasVersions(ctx context.Context, store remote.Source, bucket string) (bool, error) {
	var versioning versioningConfiguration
	text, err := store.Document(ctx, remote.Version{Bucket: bucket}, "versioning")
	if err == nil && text != nil {
		err = xml.Unmarshal(text, &versioning)
	}
	if err != nil {
		return false, fmt.Errorf("reading its versioning: %w", err)
	}
	return versioning.Status != "", nil
}

// Read calls use with the content. The error is fs.ErrNotExist if the version was deleted since it was listed.
func (v SourceVersion) Read(ctx context.Context, use func(io.Reader) error) error {
	if v.listed.Marker || v.Size == 0 {
		return use(strings.NewReader(""))
	}
	content, err := v.store.Download(ctx, v.listed)
	if errors.Is(err, remote.ErrGone) {
		return fs.ErrNotExist
	} else if err != nil {
		return err
	}
	defer content.Close()
	return use(content)
}

func (from ImportSource) open(ctx context.Context) (remote.Source, error) {
	if from.MinIO != nil {
		store, err := miniofolder.Open(ctx, miniofolder.Config(*from.MinIO))
		return remote.Folders{Store: store}, err
	}
	return remote.New(remote.Config{
		Endpoint: from.Endpoint, KeyID: from.Key.ID, Secret: from.Key.Secret, Token: from.Token,
		Region: cmp.Or(from.Region, DefaultRegion), TLS: from.TLS, Backoff: from.Backoff,
	})
}

// placesOrAll returns places, or all buckets of the store if there are none.
func placesOrAll(ctx context.Context, store remote.Source, places []ImportPlace) ([]ImportPlace, error) {
	_, isFolders := store.(remote.Folders)
	if !isFolders && slices.ContainsFunc(places, func(p ImportPlace) bool { return p.After != "" }) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "ImportPlace.After applies only to MinIO's folders; leave it empty")
	}
	if len(places) > 0 {
		return places, nil
	}
	names, err := store.Buckets(ctx)
	if status := remote.StatusOf(err); status == http.StatusForbidden || status == http.StatusUnauthorized {
		return nil, protocol.Errorf(protocol.Unauthorized, "%w; check the source's key, or name the buckets", err)
	}
	for _, name := range names {
		places = append(places, ImportPlace{Bucket: name})
	}
	return places, err
}
