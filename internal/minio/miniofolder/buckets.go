package miniofolder

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"
)

// bucketName is wider than S3's rule, as MinIO's is for folders that exist.
var bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._:-]{1,61}[A-Za-z0-9]$`)

func isBucketName(name string) bool { return name == systemFolder || bucketName.MatchString(name) }

// Buckets returns the sorted names of the buckets.
func (s *Store) Buckets(ctx context.Context) ([]string, error) {
	names := map[string]bool{}
	for _, drives := range s.sets {
		err := drives.list(ctx, "", false, func(entry fs.DirEntry) {
			if !entry.Type().IsRegular() && bucketName.MatchString(entry.Name()) && len(names) <= maxBuckets {
				names[entry.Name()] = true
			}
		})
		if err != nil {
			return nil, err
		}
	}
	if len(names) > maxBuckets {
		return nil, tooLarge("the store", maxBuckets, "buckets")
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(names)), func(name string) bool { return s.checkBucket(name) != nil }), nil
}

func (s *Store) checkBucket(name string) error {
	if !isBucketName(name) || !slices.ContainsFunc(s.sets, func(drives set) bool { return drives.hasBucket(name) }) {
		return fail(ErrNotFound, "MinIO's folders have no bucket %q; check the name", name)
	}
	return nil
}

func (s set) hasBucket(name string) bool {
	var have, lack int
	for _, d := range s {
		if d.folder == "" || d.isGone() {
			continue
		}
		info, err := os.Stat(filepath.Join(d.folder, name))
		switch {
		case err == nil && info.IsDir(), checkLink(filepath.Join(d.folder, name)) != nil:
			have++
		case d.isComplete() && (err == nil || isAbsent(err)):
			lack++
		}
	}
	return !s.outvotes(have, lack)
}

// Settings are the settings of a bucket. Those that are not set are nil.
type Settings struct {
	// Created is zero if MinIO has not recorded it.
	Created time.Time
	// Policy and Quota are JSON.
	Policy, Quota []byte
	// These are S3's XML documents.
	Versioning, ObjectLock, Lifecycle, Tagging, Encryption, Notification, Replication []byte
}

type settingPlace struct {
	into *[]byte
	// field is the name in .metadata.bin. Before mid-2020 each setting had its own file.
	field, file string
}

// places leaves out the field LockEnabled, which is false even for a bucket with object lock.
func (s *Settings) places() []settingPlace {
	return []settingPlace{
		{&s.Policy, "PolicyConfigJSON", "policy.json"},
		{&s.Quota, "QuotaConfigJSON", "quota.json"},
		{&s.Versioning, "VersioningConfigXML", "versioning.xml"},
		{&s.ObjectLock, "ObjectLockConfigXML", "object-lock.xml"},
		{&s.Lifecycle, "LifecycleConfigXML", "lifecycle.xml"},
		{&s.Tagging, "TaggingConfigXML", "tagging.xml"},
		{&s.Encryption, "EncryptionConfigXML", "bucket-encryption.xml"},
		{&s.Notification, "NotificationConfigXML", "notification.xml"},
		{&s.Replication, "ReplicationConfigXML", "replication.xml"},
	}
}

func (s *Settings) isZero() bool {
	return s.Created.IsZero() && !slices.ContainsFunc(s.places(), func(p settingPlace) bool { return *p.into != nil })
}

func settingsPath(bucket string) string { return "buckets/" + bucket + "/.metadata.bin" }

// Settings returns the settings of a bucket, or ErrNotFound.
func (s *Store) Settings(ctx context.Context, bucket string) (settings Settings, err error) {
	if err := s.checkBucket(bucket); err != nil {
		return Settings{}, err
	}
	text, err := s.readSystem(ctx, settingsPath(bucket))
	if err == nil {
		return parseSettings(text)
	} else if !errors.Is(err, ErrNotFound) {
		return Settings{}, err
	}
	for _, place := range settings.places() {
		*place.into, err = s.readSystem(ctx, "buckets/"+bucket+"/"+place.file)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return Settings{}, err
		}
	}
	return settings, nil
}

func parseSettings(text []byte) (settings Settings, err error) {
	d, f := decodeVersioned(".metadata.bin", text)
	settings.Created = as[time.Time](d, f["Created"])
	for _, place := range settings.places() {
		if document := as[[]byte](d, f[place.field]); len(document) > 0 {
			*place.into = document
		}
	}
	return settings, d.err
}
