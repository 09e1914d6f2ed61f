package objects

import (
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// Classes maps storage classes to erasure coding schemes. Objects of other classes are stored as their
// bucket says.
type Classes map[string]string

// ParseClasses parses entries such as STANDARD_IA=rs-4-2-1024k.
func ParseClasses(entries []string) (Classes, error) {
	classes := Classes{}
	for _, entry := range entries {
		class, name, _ := strings.Cut(entry, "=")
		configurable := request.StorageClasses[class] && class != request.DefaultStorageClass
		if !configurable || name == "" {
			return nil, fmt.Errorf("invalid entry %q: use CLASS=SCHEME, with another storage class than STANDARD",
				entry)
		}
		var err error
		if classes[class], err = client.SchemeName(name); err != nil {
			return nil, err
		}
	}
	return classes, nil
}

// config returns how objects of a class are stored.
func (c Classes) config(class string) client.ReplicationConfig {
	return client.ReplicationConfig{Scheme: c[class]}
}

// canShareBlocks reports whether a copy can share the blocks of the object from. The blocks must already be stored in
// the way that the copy's bucket and storage class require.
func (c Classes) canShareBlocks(from *client.Object, to *client.Bucket, class string) bool {
	return c[from.Meta.StorageClass] == c[class] && !from.WeakerThan(to)
}
