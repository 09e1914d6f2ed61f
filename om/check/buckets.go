// Buckets, their histories, and the counters of both.

package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// amount is the value of a counter. For a volume, objects is the number of its buckets.
type amount struct{ objects, bytes int64 }

func (a amount) plus(b amount) amount { return amount{a.objects + b.objects, a.bytes + b.bytes} }

// bucket is what a pass remembers of a bucket.
type bucket struct {
	volume, owner string
	deleted       bool
	used          amount
	metadata      int64  // bytes
	snapshots     uint32 // according to its history, less the rows that were found
}

// loadBuckets reads the buckets before all other rows. The pass reports those that cannot be decoded.
func (p *pass) loadBuckets() {
	add := func(b *ompb.BucketInfo, deleted bool) {
		path := "/" + b.Volume + "/" + b.Name
		if b.S3 { // as people type it
			path = "/s3v/" + b.S3Name()
		}
		if p.buckets[b.Id] != nil || b.Id >= nextID(p.rows, "bucket") {
			p.invalid(path, "a bucket has the id %d, which the metadata server has not given to it", b.Id)
		}
		p.buckets[b.Id] = &bucket{volume: b.Volume, owner: b.Owner, deleted: deleted}
		p.names[b.Id] = path
	}
	decode := func(value []byte, into proto.Message) bool {
		return len(value) > 0 && proto.Unmarshal(withoutFormatByte(value), into) == nil
	}
	for _, value := range p.rows.StoredRows([]byte{bucketTable}, nil) {
		if b := (&ompb.BucketInfo{}); decode(value, b) {
			add(b, false)
		}
	}
	// A deleted bucket is kept in the row of its history.
	for _, value := range p.rows.StoredRows([]byte{historyTable}, nil) {
		if h := (&ompb.BucketHistory{}); decode(value, h) && h.Deleted != nil {
			add(h.Deleted, true)
		}
	}
}

// addUsage adds a version or an upload to the usage of its bucket.
func (p *pass) addUsage(id uint64, a amount, metadata uint64, name func() string) {
	if b := p.buckets[id]; b != nil && !b.deleted {
		b.used = b.used.plus(a)
		b.metadata += int64(metadata)
		return
	}
	p.addObject(p.add(ompb.Finding_ERROR, KindMissingRow, "the bucket of an object does not exist"), name())
}

// metadataCounter names the second counter in a row of usageTable, as ompb.CounterMend does.
func metadataCounter(row []byte) []byte { return rowKey(usageTable, []byte{'m'}, row) }

func (p *pass) tally(counter []byte, a amount) {
	p.counted[string(counter)] = p.counted[string(counter)].plus(a)
}

// bucket checks the row of a bucket, and expects the rows that it needs: its S3 name, its volume and its documents.
func (p *pass) bucket(row, value []byte) error {
	var b ompb.BucketInfo
	if err := proto.Unmarshal(value, &b); err != nil {
		return err
	}
	name := func() string { return p.names.bucket(b.Id) }
	if string(row) != b.Volume+"\x00"+b.Name {
		p.invalid(name(), "a bucket is in the row %q", row)
	}
	if b.S3 {
		p.expectRow(rowKey(s3NameTable, []byte(b.S3Name())), b.S3Target(), name, row)
	}
	volume := rowKey(volumeTable, []byte(b.Volume))
	p.tally(volume, amount{objects: 1}) // counts the buckets of the volume
	if p.rows.StoredRow(volume) == nil {
		p.addObject(p.add(ompb.Finding_ERROR, KindMissingRow, "the volume of a bucket does not exist"), name())
	}
	// If the bucket is a fork, the history of its source bucket must pin the log index at which it was forked. That is
	// checked only if the history exists: a source without keys may be gone, with its history.
	if source := rowKey(historyTable, numberBytes(b.Fork.GetSourceId())); p.rows.StoredRow(source) != nil {
		p.expectRow(source, numberBytes(b.Fork.GetSourceIndex()), name, nil)
	}
	p.expectDocuments(&b)
	return nil
}

func (p *pass) expectDocuments(b *ompb.BucketInfo) {
	for kind := range b.Documents {
		p.expectRow(rowKey(documentTable, numberBytes(b.Id), []byte(kind)), nil,
			func() string { return p.names.bucket(b.Id) }, nil)
	}
}

// history reads the row of a bucket's history: its counters, and the pins that snapshots and forks expect there. A pin
// is a log index whose versions must be kept.
func (p *pass) history(row, value []byte) error {
	var h ompb.BucketHistory
	if err := proto.Unmarshal(value, &h); err != nil || len(row) != idSize {
		return cmp.Or(err, errMalformed)
	}
	key := rowKey(historyTable, row)
	name := p.names.bucket(number(row))
	p.recorded[string(key)] = amount{objects: int64(h.Objects), bytes: int64(h.Bytes)}
	if b := p.buckets[number(row)]; b != nil {
		b.snapshots += h.Snapshots // each row of a snapshot subtracts one, so a right number ends at zero
	} else {
		p.addObject(p.add(ompb.Finding_ERROR, KindMissingRow, "the bucket of a history does not exist"), name)
	}
	for _, pin := range h.Pins {
		if a := p.ledger.state(historyTable, key, numberBytes(pin), 1); a != nil {
			a.holder = name
		}
	}
	if h.Deleted != nil { // a deleted bucket is kept here, and still owns its documents, such as its policy
		p.expectDocuments(h.Deleted)
	}
	return nil
}

// snapshot checks the row of a snapshot. The history of its bucket must have a pin at the snapshot's log index, which
// keeps the versions of that time.
func (p *pass) snapshot(row, value []byte) error {
	var s ompb.SnapshotInfo
	if err := proto.Unmarshal(value, &s); err != nil || len(row) < idSize {
		return cmp.Or(err, errMalformed)
	}
	if b := p.buckets[number(row)]; b != nil {
		// The row of the history adds its recorded number of snapshots, so a right number ends at zero.
		b.snapshots--
	}
	name := func() string { return fmt.Sprintf("%s (snapshot %s)", p.names.bucket(number(row)), s.Name) }
	p.expectRow(rowKey(historyTable, row[:idSize]), numberBytes(s.Index), name, nil)
	return nil
}

// settingChange checks a row of the history of settings: it must have the setting's earlier value, and its key must
// have the log position of the change. The bucket need not exist, because such a row expires by its age.
func (p *pass) settingChange(row, value []byte) error {
	var change ompb.SettingChange
	bucketID, name, position, err := splitName(row, positionSize)
	if err != nil {
		return err
	}
	if err := proto.Unmarshal(value, &change); err != nil {
		return err
	}
	isOfIAM := bucketID == 0 && change.Iam != nil // users and policies belong to no bucket
	hasEarlierValue := change.Before.GetValue() != nil || isOfIAM
	// Release 1.0.0-rc.2 wrote such rows. Nothing uses them, and they stay until they expire.
	isObsolete := strings.HasPrefix(string(name), "revoked ")
	needsNoValue := string(name) == "creation" || isObsolete
	complete := hasEarlierValue || needsNoValue
	if !complete || !slices.Equal(change.By.GetPosition(), position) {
		p.invalid(p.names.bucket(bucketID),
			"a change of the setting %q has no earlier value, or is in another row", name)
	}
	return nil
}

// counter notes the totals that a row of volumeTable or usageTable records. They are compared later with what the pass
// has counted. For a volume, the "objects" are its buckets. A malformed row is noted too, as far as it was decoded.
func (p *pass) counter(key, value []byte) (err error) {
	if key[0] == volumeTable {
		var v ompb.VolumeInfo
		err = proto.Unmarshal(value, &v)
		p.recorded[string(key)] = amount{objects: int64(v.Buckets)}
		return err
	}
	var u ompb.Usage
	err = proto.Unmarshal(value, &u)
	p.recorded[string(key)] = amount{objects: int64(u.Objects), bytes: int64(u.Bytes)}
	p.recorded[string(metadataCounter(key[1:]))] = amount{bytes: int64(u.MetadataBytes)}
	return err
}

// checkSnapshotCounts reports each bucket whose history states another number of snapshots than the pass has found.
func (p *pass) checkSnapshotCounts() {
	for id, b := range p.buckets {
		if b.snapshots != 0 {
			p.invalid(p.names.bucket(id), "the number of snapshots in the history is off by %d", int32(b.snapshots))
		}
	}
}

// tallyUsage adds what the pass has found in each bucket to the totals of the bucket, its volume and its owner.
func (p *pass) tallyUsage() {
	for id, b := range p.buckets {
		bucketRow := "b" + string(numberBytes(id))
		volumeRow := "v" + b.volume
		ownerRow := "u" + b.owner
		for _, row := range []string{bucketRow, volumeRow, ownerRow} {
			p.tally(rowKey(usageTable, []byte(row)), b.used)
			p.tally(metadataCounter([]byte(row)), amount{bytes: b.metadata})
		}
	}
}

// compareCounters reports each counter whose recorded value differs from what the pass has counted, and plans the
// correction. After a finding that cannot be mended, no correction is planned: rows may have been lost, and then the
// recorded value is the right one.
func (p *pass) compareCounters() {
	rowsMayBeLost := slices.ContainsFunc(p.list, func(f *ompb.Finding) bool { return !p.mendable[f] })
	for _, key := range p.counterKeys() {
		counted := p.counted[key]
		recorded := p.recorded[key]
		if counted == recorded {
			continue
		}
		description, correction := p.describeCounter(key)
		finding := p.add(ompb.Finding_ERROR, KindCounter, "%s is recorded as %d with %d bytes, but is %d with %d bytes",
			description, recorded.objects, recorded.bytes, counted.objects, counted.bytes)
		if rowsMayBeLost {
			continue
		}
		correction.Objects = counted.objects - recorded.objects
		correction.Bytes = counted.bytes - recorded.bytes
		p.mend.Counters = append(p.mend.Counters, correction)
		p.mendable[finding] = true
	}
}

// counterKeys returns the sorted keys of all counters that are recorded, counted, or both.
func (p *pass) counterKeys() []string {
	keys := slices.Collect(maps.Keys(p.recorded))
	keys = slices.AppendSeq(keys, maps.Keys(p.counted))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// describeCounter returns the name of a counter for a finding, and an empty correction of that counter. The key begins
// with the byte of its table. In usageTable, 'b', 'v' or 'u' follows for a bucket, a volume or a user. An 'm' before
// that letter stands for the bytes of metadata.
func (p *pass) describeCounter(key string) (string, *ompb.CounterMend) {
	row := []byte(key[1:])
	usage := &ompb.CounterMend{Row: &ompb.CounterMend_Usage{Usage: row}}
	switch {
	case key[0] == volumeTable:
		return "the number of buckets in /" + key[1:], &ompb.CounterMend{Row: &ompb.CounterMend_Volume{Volume: key[1:]}}
	case key[0] == historyTable:
		return "the number of soft-deleted objects in " + p.names.bucket(number(row)),
			&ompb.CounterMend{Row: &ompb.CounterMend_History{History: number(row)}}
	case len(row) > 0 && row[0] == 'm':
		// The name is derived from the counter of objects, which has the same key without the 'm'.
		name, _ := p.describeCounter(key[:1] + key[2:])
		return strings.Replace(name, "number", "metadata", 1), usage
	case len(row) == 1+idSize && row[0] == 'b':
		return "the number of objects in " + p.names.bucket(number(row[1:])), usage
	case len(row) > 0 && row[0] == 'v':
		return "the number of objects in /" + key[2:], usage
	}
	user := row[min(1, len(row)):] // after the 'u'
	return fmt.Sprintf("the number of objects of the user %q", user), usage
}
