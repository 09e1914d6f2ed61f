package state

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// maxExamined is the number of keys or rows after which a page of an undo, a diff or a listing of the past
// ends, even if it is empty.
const maxExamined = 20_000

// diffKeys returns a page of the keys whose content differs between two states of a bucket.
func (c *call) diffKeys(bucket *ompb.BucketInfo, r *ompb.DiffKeys) (*ompb.Response, error) {
	var walks [2]*keyWalk
	for i, at := range []*ompb.At{r.From, r.To} {
		index, err := c.resolve(bucket, at)
		if err != nil {
			return nil, err
		}
		walks[i] = c.walkKeysAt(bucket, index, r.Prefix, headOnly)
		defer walks[i].close()
		walks[i].seek(afterName(r.After))
	}
	fromWalk := walks[0]
	toWalk := walks[1]
	diff := &ompb.KeyDiff{}
	limit := pageSize(r.Limit)
	for examined := 0; ; examined++ {
		key := minNonEmpty(fromWalk.key(), toWalk.key())
		if key == "" { // both walks have ended, so there is no next page
			diff.Next = ""
			break
		}
		if examined == maxExamined || len(diff.Changes) == limit {
			break
		}
		from := fromWalk.takeVersionOf(key)
		to := toWalk.takeVersionOf(key)
		existsInEither := from != nil || to != nil
		if existsInEither && !from.SameObject(to) {
			diff.Changes = append(diff.Changes, &ompb.KeyChange{From: from, To: to})
		}
		diff.Next = key // the next page continues after the last key that was examined
	}
	return &ompb.Response{Result: &ompb.Response_Diff{Diff: diff}}, nil
}
