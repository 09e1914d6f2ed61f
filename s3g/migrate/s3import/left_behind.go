package s3import

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	s3request "github.com/mini-ozone/mini-ozone/s3g/request"
)

// classOfCopy returns the storage class with which the copy of a version is written, "" for the default.
func classOfCopy(original version) string {
	if !s3request.StorageClasses[original.StorageClass] || original.StorageClass == s3request.DefaultStorageClass {
		return ""
	}
	return original.StorageClass
}

// reportLeftBehind reports the ids, storage classes and ACLs that the copies of an object's versions do not have.
func (o *objectImport) reportLeftBehind(ctx context.Context) error {
	if !o.checking {
		return nil
	}
	indexes := indexByID(o.atDestination)
	for _, original := range o.atSource {
		report := func(what, reason string) {
			d := o.difference(Unsupported, original, reason)
			d.Subject = what + " of " + d.Subject
			o.reportUnfixable(d)
		}
		id := destinationID(original.ID)
		if original.HasID() && id != versionid.Dashed(original.ID) {
			report("id", "its id here is "+id)
		}

		i, hasCopy := indexes[id]
		if !o.sourceVersioned {
			i = len(o.atDestination) - 1
			hasCopy = i >= 0
		}
		if !hasCopy || original.Marker || !original.SameContent(o.atDestination[i]) {
			continue // a version without its copy has been reported as a whole
		}
		counterpart := o.atDestination[i]
		class := s3request.ClassOrDefault(original.StorageClass)
		if classHere := s3request.ClassOrDefault(counterpart.StorageClass); class != classHere {
			report("storage class", Printable(class)+" at the source, "+classHere+" here")
		}

		if o.sourceACL == nil {
			continue
		}
		_, lost, err := o.lostGrants(ctx, original, counterpart)
		if err != nil {
			d := o.difference(Unchecked, original)
			d.Subject = "ACL of " + d.Subject
			if err := o.reportOrStop(ctx, d, err); err != nil {
				return err
			}
		} else if lost != "" {
			report("ACL", lost)
		}
	}
	return nil
}
