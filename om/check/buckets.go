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
	volume, owner     string
	deleted           bool
	used              amount
	metadata          int64  // bytes
	recordedSnapshots uint32 // according to the row of its history
	foundSnapshots    uint32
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

// checkBucket checks the row of a bucket, and the other rows that the bucket depends on. The expect calls only record
// which rows must exist; missing rows are reported after the scan.
func (p *pass) checkBucket(row, value []byte) error {
	var info ompb.BucketInfo
	if err := proto.Unmarshal(value, &info); err != nil {
		return err
	}
	name := func() string { return p.names.bucket(info.Id) }
	if string(row) != info.Volume+"\x00"+info.Name {
		p.invalid(name(), "a bucket is in the row %q", row)
	}

	if info.S3 {
		// The index of S3 names must point to the bucket. A missing entry can be rebuilt from this row.
		indexKey := rowKey(s3NameTable, []byte(info.S3Name()))
		p.expectRow(indexKey, info.S3Target(), name, row)
	}

	volumeKey := rowKey(volumeTable, []byte(info.Volume))
	p.tally(volumeKey, amount{objects: 1}) // the "objects" of a volume are its buckets
	if p.rows.StoredRow(volumeKey) == nil {
		p.addObject(p.add(ompb.Finding_ERROR, KindMissingRow, "the volume of a bucket does not exist"), name())
	}

	p.expectPinIfFork(&info, name)
	p.expectDocuments(&info) // such as the bucket's policy
	return nil
}

// expectPinIfFork records that the bucket from which a fork was made must still keep (pin) its versions from the time
// of the fork. name names the fork in a finding.
func (p *pass) expectPinIfFork(bucket *ompb.BucketInfo, name func() string) {
	sourceID := bucket.Fork.GetSourceId() // 0 if the bucket is not a fork; no bucket has that id
	sourceHistory := p.rows.StoredRow(rowKey(historyTable, numberBytes(sourceID)))
	if sourceHistory == nil {
		return // not a fork, or the source was empty and has been removed together with its history
	}
	p.expectPin(sourceID, bucket.Fork.GetSourceIndex(), name)
}

// expectPin records that the history of a bucket must have a pin at a raft index. The pin keeps the versions that
// existed at that index. neededBy names the snapshot or fork that relies on the pin.
func (p *pass) expectPin(bucketID, raftIndex uint64, neededBy func() string) {
	historyKey := rowKey(historyTable, numberBytes(bucketID))
	p.ledger.addExpected(historyTable, historyKey, numberBytes(raftIndex), neededBy, nil /* sourceRow */)
}

func (p *pass) expectDocuments(b *ompb.BucketInfo) {
	for kind := range b.Documents {
		p.expectRow(rowKey(documentTable, numberBytes(b.Id), []byte(kind)), nil,
			func() string { return p.names.bucket(b.Id) }, nil)
	}
}

// checkHistory checks the row that describes a bucket's history of past versions. It notes the row's counters and pins,
// which are compared with the other tables after the scan.
func (p *pass) checkHistory(row, value []byte) error {
	var history ompb.BucketHistory
	if err := proto.Unmarshal(value, &history); err != nil || len(row) != idSize {
		return cmp.Or(err, errMalformed)
	}
	bucketID := number(row)
	bucketName := p.names.bucket(bucketID)
	historyKey := rowKey(historyTable, row)

	p.recorded[string(historyKey)] = amount{objects: int64(history.Objects), bytes: int64(history.Bytes)}
	if bucket := p.buckets[bucketID]; bucket != nil {
		bucket.recordedSnapshots += history.Snapshots
	} else {
		p.addObject(p.add(ompb.Finding_ERROR, KindMissingRow, "the bucket of a history does not exist"), bucketName)
	}

	// A pin is a raft index whose versions must be kept. Each pin must belong to a snapshot or a fork.
	for _, pin := range history.Pins {
		suspect := p.ledger.addFoundOnce(historyTable, historyKey, numberBytes(pin))
		if suspect != nil { // the pin may be reported, and the finding should name the bucket
			suspect.objectName = bucketName
		}
	}

	if history.Deleted != nil { // a deleted bucket is kept in this row, and still owns documents such as its policy
		p.expectDocuments(history.Deleted)
	}
	return nil
}

// checkSnapshot counts a snapshot towards its bucket, and records that the bucket's history must have a pin for it. The
// pin is what keeps the snapshot's versions from expiring. The count and the pin are verified after the scan.
func (p *pass) checkSnapshot(row, value []byte) error {
	var snapshot ompb.SnapshotInfo
	if err := proto.Unmarshal(value, &snapshot); err != nil || len(row) < idSize {
		return cmp.Or(err, errMalformed)
	}
	bucketID := number(row[:idSize])

	if bucket := p.buckets[bucketID]; bucket != nil {
		bucket.foundSnapshots++
	}
	name := func() string { return fmt.Sprintf("%s (snapshot %s)", p.names.bucket(bucketID), snapshot.Name) }
	p.expectPin(bucketID, snapshot.Index, name)
	return nil
}

// checkSettingChange checks the record of a change to a setting. The record must contain the setting's earlier value,
// and must be stored under the raft log position of the change. Its bucket need not exist any more, because these
// records expire only by age.
func (p *pass) checkSettingChange(row, value []byte) error {
	bucketID, setting, position, err := splitName(row, positionSize)
	if err != nil {
		return err
	}
	var change ompb.SettingChange
	if err := proto.Unmarshal(value, &change); err != nil {
		return err
	}

	isInWrongRow := !slices.Equal(change.By.GetPosition(), position)
	if lacksEarlierValue(&change, bucketID, string(setting)) || isInWrongRow {
		p.invalid(p.names.bucket(bucketID),
			"a change of the setting %q has no earlier value, or is in another row", setting)
	}
	return nil
}

// lacksEarlierValue reports whether the record of a change should contain the setting's earlier value, but does not.
func lacksEarlierValue(change *ompb.SettingChange, bucketID uint64, setting string) bool {
	switch {
	case setting == "creation":
		return false // nothing precedes the creation of a bucket
	case strings.HasPrefix(setting, "revoked "):
		return false // a leftover of release 1.0.0-rc.2, which nothing uses and which stays until it expires
	case bucketID == 0 && change.Iam != nil:
		return false // users and policies belong to no bucket, and have their earlier value in change.Iam
	}
	return change.Before.GetValue() == nil
}

// noteRecordedCounter notes the totals that a row of volumeTable or usageTable records. They are compared later with
// what the pass has counted. For a volume, the "objects" are its buckets. A malformed row is noted too, as far as it
// was decoded.
func (p *pass) noteRecordedCounter(key, value []byte) (err error) {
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
		if difference := int32(b.recordedSnapshots - b.foundSnapshots); difference != 0 {
			p.invalid(p.names.bucket(id), "the number of snapshots in the history is off by %d", difference)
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

// describeCounter returns a readable name for the counter with the given row key. It also returns a correction that
// addresses the counter; the caller fills in the amounts.
func (p *pass) describeCounter(key string) (string, *ompb.CounterMend) {
	table := key[0]
	keyInTable := key[1:]
	switch table {
	case volumeTable:
		volume := keyInTable
		correction := &ompb.CounterMend{Row: &ompb.CounterMend_Volume{Volume: volume}}
		return "the number of buckets in /" + volume, correction
	case historyTable:
		bucketID := number([]byte(keyInTable))
		correction := &ompb.CounterMend{Row: &ompb.CounterMend_History{History: bucketID}}
		return "the number of soft-deleted objects in " + p.names.bucket(bucketID), correction
	default: // usageTable
		correction := &ompb.CounterMend{Row: &ompb.CounterMend_Usage{Usage: []byte(keyInTable)}}
		return p.usageCounterName(keyInTable), correction
	}
}

// usageCounterName returns a readable name for a counter in usageTable. The key has one of these forms:
//
//	"b" + bucket id    the objects in a bucket
//	"v" + volume       the objects in a volume
//	"u" + user         the objects of a user
//	"m" + any of these the size of the metadata of those objects
func (p *pass) usageCounterName(key string) string {
	if objectsKey, ok := strings.CutPrefix(key, "m"); ok {
		// "the number of objects in /x" becomes "the metadata of objects in /x".
		return strings.Replace(p.usageCounterName(objectsKey), "number", "metadata", 1)
	}
	if bucketID, ok := strings.CutPrefix(key, "b"); ok && len(bucketID) == idSize {
		return "the number of objects in " + p.names.bucket(number([]byte(bucketID)))
	}
	if volume, ok := strings.CutPrefix(key, "v"); ok {
		return "the number of objects in /" + volume
	}
	user := key[min(1, len(key)):] // a damaged key may be empty
	return fmt.Sprintf("the number of objects of the user %q", user)
}
