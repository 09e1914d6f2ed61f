package s3import

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// reconcileVersion compares a version at the source with its counterpart at the destination, and fixes or reports the
// differences. misordered says that the counterpart is in the wrong order among the versions with the same date.
func (o *objectImport) reconcileVersion(ctx context.Context, original, counterpart version, misordered bool) error {
	if d, err := o.obstacle(original); err != nil {
		return o.fixOrReport(ctx, d, nil /* no fix */)
	}
	diff, err := o.diffVersions(ctx, original, counterpart)
	if err != nil {
		return err
	}
	sourceSecond := original.Date.Unix() // not every store has fractions of seconds
	destinationSecond := counterpart.Date.Unix()

	// The import replaces what a client has written only if it both differs from the original and is older.
	if diff.writtenByClient {
		if equalsOriginal := diff.needNewCopy == nil && diff.updatable == nil; equalsOriginal {
			return nil // another tool has copied the version
		}
		if destinationSecond >= sourceSecond {
			kept := o.difference(Kept, original, "a client has written a newer one to Mini Ozone")
			return o.fixOrReport(ctx, kept, nil /* no fix */)
		}
	}

	if destinationSecond != sourceSecond {
		diff.needNewCopy = append(diff.needNewCopy, "date")
	} else if misordered {
		diff.needNewCopy = append(diff.needNewCopy, "order")
	}
	return o.fixOrReportVersion(ctx, original, diff)
}

// versionDiff says how a version at the destination differs from its original at the source.
type versionDiff struct {
	needNewCopy     []string       // the names of the differing properties that only a new copy can change
	updatable       []string       // the names of the differing properties that can be changed in place
	updates         []func() error // for each updatable property, the request that changes it
	writtenByClient bool           // the version comes from a client, and not from an import or a replication
}

// diffVersions finds out how a version at the source differs from its counterpart at the destination. It also tells
// whether a client wrote the counterpart, because an import replaces a client's version only if that version is older
// than the original. Both arguments come from listings, so their metadata has to be read first.
func (o *objectImport) diffVersions(ctx context.Context, original, counterpart version) (versionDiff, error) {
	sameContent := original.SameContent(counterpart)

	// There is no metadata to compare if the version must be copied again anyway, or is a delete marker. The only
	// question left is who has written the counterpart. Imports and replication mark their versions as replicas.
	if !sameContent || original.Marker {
		counterpartMeta, err := o.headAtDestination(ctx, counterpart)
		if err != nil {
			return versionDiff{}, err
		}
		diff := versionDiff{writtenByClient: !counterpartMeta.Replica}
		if !sameContent {
			diff.needNewCopy = []string{"content"}
		}
		return diff, nil
	}

	originalMeta, counterpartMeta, err := o.readMetadataOfBoth(ctx, original, counterpart)
	if err != nil {
		return versionDiff{}, err
	}
	diff := versionDiff{writtenByClient: !counterpartMeta.Replica}
	o.reportMinIOMetadata(originalMeta)
	if mayHaveWrongChecksum(originalMeta) {
		originalMeta.Checksum = s3client.Checksum{}
	}
	diff.needNewCopy = originalMeta.FixedDifferences(counterpartMeta) // immutable metadata, such as Content-Type
	diff.updatable, diff.updates = o.compareChangeable(ctx, originalMeta, counterpartMeta)
	return diff, nil
}

func (o *objectImport) reportMinIOMetadata(original version) {
	if original.HasMinIOMetadata {
		d := o.difference(Unsupported, version{}, "the object is copied without its x-minio-meta-* headers")
		d.Subject = "metadata of " + d.Subject
		o.reportUnfixable(d)
	}
}

// fixOrReportVersion makes the destination's version match the original, or reports how it differs.
func (o *objectImport) fixOrReportVersion(ctx context.Context, original version, diff versionDiff) error {
	// The updates come first, because they may lift a lock that would keep the version from being replaced.
	if diff.updatable != nil {
		updateInPlace := func() error { return o.applyUpdates(ctx, diff.updates) }
		if err := o.fixOrReport(ctx, o.difference(Different, original, diff.updatable...), updateInPlace); err != nil {
			return err
		}
	}
	if diff.needNewCopy != nil {
		copyAgain := func() error { return o.copy(ctx, original) }
		return o.fixOrReport(ctx, o.difference(Outdated, original, diff.needNewCopy...), copyAgain)
	}
	return nil
}

// headAtDestination reads the metadata of a version at the destination, except for its tags. It retries after temporary
// errors.
func (o *objectImport) headAtDestination(ctx context.Context, listed version) (metadata version, err error) {
	err = o.Retry(ctx, func() (err error) {
		metadata, err = o.to.head(ctx, listed)
		return err
	})
	return metadata, err
}

// readMetadataOfBoth takes the listing entries of a version in the two stores, and returns both with their full
// metadata, including tags and locks. It retries after temporary errors.
func (o *objectImport) readMetadataOfBoth(ctx context.Context,
	sourceEntry, destinationEntry version) (source, destination version, err error) {
	err = o.Retry(ctx, func() (err error) {
		if destination, err = o.to.head(ctx, destinationEntry); err != nil {
			return err
		}
		if source, err = o.source.head(ctx, sourceEntry); err != nil {
			return err
		}

		// Tags are read only if Tagged is set. But not every store mentions tags in a HEAD response, and none does if
		// the access key may not read them. So if either store reports tags, ask both.
		eitherIsTagged := source.Tagged || destination.Tagged
		source.Tagged = eitherIsTagged
		destination.Tagged = eitherIsTagged
		sourceErr := o.completeMetadata(ctx, o.from, &source)
		destinationErr := o.completeMetadata(ctx, o.to, &destination)
		return cmp.Or(sourceErr, destinationErr)
	})
	return source, destination, err
}

// compareChangeable compares the properties that can be changed without copying a version again: legal hold, retention
// and tags. For each property that differs, it returns the name, and a function that updates the destination.
func (o *objectImport) compareChangeable(ctx context.Context,
	source, destination version) (names []string, updates []func() error) {
	add := func(name string, update func() error) {
		names = append(names, name)
		updates = append(updates, update)
	}

	if source.Held() != destination.Held() {
		add("legal hold", func() error { return o.to.SetLegalHold(ctx, destination, cmp.Or(source.LegalHold, "OFF")) })
	}

	// The source's retention may end later than the destination can represent, and is then shortened.
	storable := o.storableRetention(source)
	// At drops a retention that has expired or ends within a minute, since the destination might refuse to set it.
	now := time.Now()
	wanted := storable.At(now)
	actual := destination.Retention.At(now)
	if wanted.Mode != actual.Mode || !wholeSeconds(wanted.Until).Equal(wholeSeconds(actual.Until)) {
		const bypassGovernance = true
		add("retention", func() error { return o.to.SetRetention(ctx, destination, wanted, bypassGovernance) })
	}

	if !maps.Equal(source.Tags, destination.Tags) {
		add("tags", func() error { return o.to.SetTags(ctx, destination, source.Tags) })
	}
	return names, updates
}

// storableRetention returns the retention of a source's version as the destination stores it. A retention that ends too
// far in the future is shortened, and the operator gets a note about that.
func (o *objectImport) storableRetention(original version) s3client.Retention {
	retention := original.Retention
	latest := client.LatestTime()
	if !retention.Until.After(latest) {
		return retention
	}
	retention.Until = latest

	// An import sees each version twice, to copy and then to check. Report the note only once.
	if o.checking {
		note := o.difference(Note, original, "its retention is shortened to "+latest.Format(time.DateOnly)+
			", the latest date that Mini Ozone can store")
		note.Subject = "on " + note.Subject // printed as "note on object photos/cat.jpg: ..."
		o.report(note)
	}
	return retention
}

// applyUpdates sends the requests that change the legal hold, the retention or the tags of one version at the
// destination. It carries on after a failure, and returns the first error. For example, the tags are still updated if
// the destination refuses to shorten the retention.
func (o *objectImport) applyUpdates(ctx context.Context, updates []func() error) error {
	var firstErr error
	for _, update := range updates {
		firstErr = cmp.Or(firstErr, o.Retry(ctx, update))
	}
	if firstErr == nil {
		o.progress.Updated.Add(1)
	}
	return firstErr
}
