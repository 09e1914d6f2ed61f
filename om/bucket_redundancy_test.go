package om

import (
	"errors"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func setScheme(ref *ompb.BucketRef, replication, scheme string) *ompb.Request {
	return &ompb.Request{User: "u", Op: &ompb.Request_SetBucket{SetBucket: &ompb.SetBucket{Ref: ref,
		Change: &ompb.SetBucket_ReplicationConfig{ReplicationConfig: &ompb.ReplicationConfig{Replication: replication, Scheme: scheme}}}}}
}

func TestTheSchemeOfABucket(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Blocks.Replication, cfg.Repair.EncodeMinSize = 1, 10
	s := openServer(t, cfg)
	defer closeServer(t, s)
	startNodes(t, s, 4)
	ref, l := makeBucket(t, s), leaseBlocks(t, s, 1, "")[0]
	commit(t, s, ref, "key", l, 10)
	for _, c := range []struct {
		replication, scheme, want string
		err                       error
	}{
		{"", "RS-2-2", "THREE rs-2-2-1024k", nil},
		{"", "auto", "ONE auto", nil},
		{"THREE", "none", "THREE none", nil},
		{"", "", "ONE ", nil},
		{"", "rs-4-2-1024k", "", ozerr.TooFewDatanodes},
		{"", "xor", "", ozerr.InvalidArgument},
		{"TWO", "none", "", ozerr.InvalidArgument},
	} {
		resp, err := s.Submit(testContext(t), setScheme(ref, c.replication, c.scheme))
		if b := resp.GetBucket(); !errors.Is(err, c.err) {
			t.Errorf("%+v: got %v, want %v", c, err, c.err)
		} else if err == nil && b.Replication+" "+b.Scheme != c.want {
			t.Errorf("%+v: got the replication and scheme %q, want %q", c, b.Replication+" "+b.Scheme, c.want)
		}
	}
	if c := containerInfo(t, s, l.Id.Container); c.State == dnpb.ContainerState_OPEN {
		t.Error("the container with the data of the bucket is still open")
	}
}

// Nothing lowers the number of copies of a container, and buckets share containers. So a THREE that the store cannot
// fulfil would leave a warning for ever.
func TestThreeCopiesNeedThreeDatanodes(t *testing.T) {
	for _, c := range []struct {
		name                  string
		byDefault, registered int
		want                  error
	}{
		{"one datanode", 1, 1, ozerr.TooFewDatanodes},
		{"two datanodes", 1, 2, ozerr.TooFewDatanodes},
		{"three datanodes, all of them down", 1, 3, nil},
		{"a cluster for three copies that is starting", 3, 0, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, _ := testConfig(t, t.TempDir())
			cfg.Blocks.Replication = c.byDefault
			s := openServer(t, cfg)
			startNodes(t, s, c.registered)
			ref := makeBucket(t, s)
			closeServer(t, s)
			s = openServer(t, cfg) // no datanode reports to this om
			defer closeServer(t, s)

			created := &ompb.BucketRef{Volume: ref.Volume, Bucket: "created"}
			create := ompb.New(&ompb.CreateBucket{Volume: created.Volume, Bucket: created.Bucket, Replication: "THREE"})
			for bucket, req := range map[*ompb.BucketRef]*ompb.Request{ref: setScheme(ref, "THREE", "none"), created: create} {
				if _, err := s.Submit(testContext(t), req); !errors.Is(err, c.want) {
					t.Errorf("%v: got %v, want %v", req, err, c.want)
				}
				resp, _ := s.Submit(testContext(t), ompb.New(&ompb.GetBucket{Ref: bucket})) // it may not exist
				hasThree := resp.GetBucket().GetReplication() == "THREE"
				if want := c.want == nil; hasThree != want {
					t.Errorf("after %v, the bucket has THREE: got %t, want %t", req, hasThree, want)
				}
			}
		})
	}
}

// The console sends both settings of a bucket when the user changes only the scheme.
func TestABucketMayKeepThreeCopiesOnOneDatanode(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	startNodes(t, s, 1)
	ref := makeBucket(t, s)
	closeServer(t, s)

	cfg.Blocks.Replication = 1
	s = openServer(t, cfg)
	defer closeServer(t, s)
	submit(t, s, setScheme(ref, "THREE", "none"))
	submit(t, s, setScheme(ref, "ONE", "none"))
	if _, err := s.Submit(testContext(t), setScheme(ref, "THREE", "none")); !errors.Is(err, ozerr.TooFewDatanodes) {
		t.Errorf("from ONE back to THREE: got %v, want %v", err, ozerr.TooFewDatanodes)
	}
}

// om stops right after the log has the bucket's new setting. Only a closed container gets more copies.
func TestASingleCopyIsClosedAfterARestart(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Blocks.Replication = 1
	cfg.Repair.Interval = 5 * time.Millisecond
	s := openServer(t, cfg)
	startNodes(t, s, 1)
	ref := makeBucket(t, s)
	lease := leaseBlocks(t, s, 1, "")[0]
	commit(t, s, ref, "key", lease, 10)
	resp, err := s.node.Propose(testContext(t), setScheme(ref, "THREE", "none"))
	if err != nil || resp.Error != nil {
		t.Fatal(err, resp.GetError())
	}
	closeServer(t, s)

	s = openServer(t, cfg)
	defer closeServer(t, s)
	node := newNode(t, s, "dn1")
	node.report(lease.Id.Container, dnpb.ContainerState_OPEN, 10) // a lost replica would close it too
	until(t, []*fakeNode{node}, "the container with one copy closes", func() bool {
		return containerInfo(t, s, lease.Id.Container).State != dnpb.ContainerState_OPEN
	})
}

func TestSchemesGetTheirOwnContainers(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	startNodes(t, s, 3)
	containers := map[uint64]bool{}
	for range 2 {
		for _, op := range []*ompb.AllocateBlocks{{}, {Scheme: "none"}, {Scheme: "auto"}, {Scheme: "auto", FixedScheme: true}} {
			id := submit(t, s, &ompb.Request{Op: &ompb.Request_AllocateBlocks{AllocateBlocks: op}}).GetLeases().Leases[0].Id.Container
			c := containerInfo(t, s, id)
			if c.Scheme != op.Scheme {
				t.Errorf("%v got a container with the scheme %q, want %q", op, c.Scheme, op.Scheme)
			}
			if c.FixedScheme != op.FixedScheme {
				t.Errorf("%v got a container with FixedScheme %t, want %t", op, c.FixedScheme, op.FixedScheme)
			}
			containers[id] = true
		}
	}
	if len(containers) != 4 {
		t.Errorf("%d containers for four kinds of blocks", len(containers))
	}
}
