package state

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// listKeys lists keys in byte order and skips each common prefix with one seek, so the cost of a
// page depends on the number of its entries only.
func (c *call) listKeys(b *ompb.BucketInfo, r *ompb.ListKeys) (*ompb.Response, error) {
	// The bucket's current rows are not enough to list the past, or a fork that is still being copied from its source.
	if r.At != nil || b.Fork != nil {
		return c.listKeysAt(b, r)
	}
	list := &ompb.KeyList{}
	limit := newPageLimit(r.Limit)
	it := table.Keys.Iter(c.tx, table.ObjectKey(b.Id, r.Prefix))
	defer it.Close()
	seek := func(name string) bool { return it.Seek(table.ObjectKey(b.Id, name)) }
	decode := table.Keys.DecodeHead
	if r.Metadata {
		decode = table.Keys.DecodeMeta
	}
	for ok := seek(listingStart(r.After, r.Prefix, r.Delimiter)); ok; {
		if limit.reached(len(list.Keys) + len(list.CommonPrefixes)) {
			list.Truncated = true
			break
		}
		if r.Delimiter != "" {
			if common, is := commonPrefix(table.Keys.Name(it), r.Prefix, r.Delimiter); is {
				list.CommonPrefixes = append(list.CommonPrefixes, common)
				list.Next = common
				ok = seek(afterPrefix(common))
				continue
			}
		}
		k := decode(it)
		list.Keys = append(list.Keys, k)
		limit.count(k.Meta, k.Acl)
		list.Next = k.Key
		ok = it.Next()
	}
	if !list.Truncated {
		list.Next = ""
	}
	return &ompb.Response{Result: &ompb.Response_Keys{Keys: list}}, nil
}

// listingStart returns the name at which a listing of keys continues. If after is a common prefix, the
// listing skips all keys with it.
func listingStart(after, prefix, delimiter string) string {
	if common, is := commonPrefix(after, prefix, delimiter); is && common == after {
		return afterPrefix(common)
	}
	return afterName(after)
}

// commonPrefix returns name up to and including the first delimiter after prefix, if there is
// one.
func commonPrefix(name, prefix, delimiter string) (string, bool) {
	if delimiter == "" || !strings.HasPrefix(name, prefix) {
		return "", false
	}
	at := strings.Index(name[len(prefix):], delimiter)
	if at < 0 {
		return "", false
	}
	return name[:len(prefix)+at+len(delimiter)], true
}
