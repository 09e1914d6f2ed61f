package admin

import (
	"errors"
	"runtime"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/version"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Limits of the responses.
const (
	maxBuckets = 100_000 // the largest number that is counted
	maxUsages  = 10_000  // buckets with their size
)

// serverInfo returns the state of the store as that of one server, which has the disks of all machines.
func serverInfo(c *call) (any, error) {
	st, err := c.Store.Status(c.ctx)
	if err != nil {
		return nil, err
	}
	buckets, err := c.buckets()
	if err != nil {
		return nil, err
	}
	roles, err := c.Store.Roles(c.ctx)
	if err != nil {
		return nil, err
	}
	// Only a store on several disks of one machine has them in its status. A cluster has them in its datanodes.
	if len(st.Disks) == 0 {
		if st.Disks, err = c.disksOfCluster(); err != nil {
			return nil, err
		}
	}
	drives, backend := describeDrives(st, c.received.Host)
	server := map[string]any{
		"state": "online", "endpoint": c.received.Host, "uptime": int64(time.Since(c.started).Seconds()),
		"version": version.Get().Version,
		"network": map[string]string{c.received.Host: "online"}, "drives": drives, "num_cpu": runtime.NumCPU(),
		"edition": "Mini Ozone",
	}
	return map[string]any{
		"mode": "online", "region": c.Region, "buckets": count(len(buckets)), "objects": count(st.Objects),
		"usage":   map[string]any{"size": st.ObjectBytes},
		"backend": backend, "deploymentID": roles.ClusterID,
		"servers": []any{server},
	}, nil
}

// disksOfCluster returns the disks of a cluster's datanodes, for "mc admin info". It returns nil if all datanodes are
// on one host: such a store is not a cluster, and is shown as a single drive.
func (c *call) disksOfCluster() (disks []client.StoreDisk, _ error) {
	nodes, err := c.Store.ListNodes(c.ctx)
	if err != nil {
		return nil, err
	}
	nodes = slices.DeleteFunc(nodes, func(node client.NodeInfo) bool { return node.IsBackup() || hasLeftCluster(node) })
	severalHosts := slices.ContainsFunc(nodes, func(node client.NodeInfo) bool { return node.Host != nodes[0].Host })
	if !severalHosts {
		return nil, nil
	}

	for _, node := range nodes {
		if len(node.Disks) == 0 {
			// The datanode has not reported to om's current leader. Show it as one failed disk.
			node.Disks = []client.DiskInfo{{Path: node.ID, Failed: true}}
		}
		for _, reported := range node.Disks {
			disk := client.StoreDisk{
				Path: node.Host + ":" + reported.Path, ID: node.ID,
				CapacityBytes: reported.Capacity, UsedBytes: reported.Used, FreeBytes: reported.Remaining,
			}
			if reported.Failed || node.Health != "HEALTHY" {
				disk.State = client.DiskLost
			}
			disks = append(disks, disk)
		}
	}
	return disks, nil
}

// hasLeftCluster reports whether a datanode is gone for good. That includes a datanode that is down while it is being
// decommissioned, as after the replacement of a failed machine.
func hasLeftCluster(node client.NodeInfo) bool {
	if node.OpState == "DECOMMISSIONING" {
		return node.Health != "HEALTHY"
	}
	return node.OpState == "DECOMMISSIONED"
}

// describeDrives returns the disks as MinIO's drives in one erasure set, and the summary of them.
func describeDrives(st client.ClusterStatus, host string) (drives []any, backend map[string]any) {
	if len(st.Disks) == 0 {
		// Without a list of disks, the whole store appears as one drive.
		wholeStore := map[string]any{
			"endpoint": host, "state": "ok", "totalspace": st.CapacityBytes, "usedspace": st.UsedBytes,
			"availspace": st.FreeBytes,
		}
		return []any{wholeStore}, map[string]any{"backendType": "FS", "onlineDisks": 1}
	}
	offline := 0
	for _, d := range st.Disks {
		if d.ID == "" { // the disk does not belong to the store
			continue
		}
		state := "ok"
		if d.State == client.DiskLost {
			state = "offline"
			offline++
		}
		drives = append(drives, map[string]any{
			"endpoint": d.Path, "path": d.Path, "uuid": d.ID, "state": state, "pool_index": 0, "set_index": 0,
			"disk_index": len(drives), "totalspace": d.CapacityBytes, "usedspace": d.UsedBytes,
			"availspace": d.FreeBytes,
		})
	}
	parity := min(2, len(drives)-1) // without erasure coding: up to three copies, of which all but one may be lost
	if scheme, ok := st.Encoding.Scheme(); ok {
		parity = scheme.Parity
	}
	return drives, map[string]any{
		"backendType": "Erasure", "onlineDisks": len(drives) - offline, "offlineDisks": offline,
		"standardSCParity": parity, "totalSets": []int{1}, "totalDrivesPerSet": []int{len(drives)},
	}
}

func count[N int | uint64](n N) any { return map[string]N{"count": n} }

func (c *call) buckets() ([]client.Bucket, error) {
	var all []client.Bucket
	var o client.ListBucketsOptions
	for len(all) < maxBuckets {
		page, more, err := c.Store.ListBuckets(c.ctx, o)
		all = append(all, page...)
		if err != nil || !more {
			return all, err
		}
		o.After = page[len(page)-1].Name
	}
	return all, nil
}

// dataUsage returns the capacity of the store, and the number and size of its objects, in total and for each bucket.
func dataUsage(c *call) (any, error) {
	st, err := c.Store.Status(c.ctx)
	if err != nil {
		return nil, err
	}
	buckets, err := c.buckets()
	if err != nil {
		return nil, err
	}
	if len(buckets) > maxUsages {
		return nil, s3err.NotImplemented.Withf("The size of more than %d buckets is not available here.", maxUsages)
	}
	usages := map[string]any{}
	for _, b := range buckets {
		u, err := c.Store.Usage(c.ctx, client.UsageScope{Bucket: b.Ref()})
		// A bucket that was deleted since the listing must not fail the report. Its usage is zero, so it shows as
		// empty.
		deletedMeanwhile := errors.Is(err, ozerr.BucketNotFound)
		if err != nil && !deletedMeanwhile {
			return nil, err
		}
		// MinIO counts objects and versions separately. Our one count stands in for both.
		usages[b.Name] = map[string]uint64{"size": u.Bytes, "objectsCount": u.Objects, "versionsCount": u.Objects}
	}
	return map[string]any{
		"lastUpdate": time.Now().UTC(), "objectsCount": st.Objects, "objectsTotalSize": st.ObjectBytes,
		"bucketsCount": len(buckets), "bucketsUsageInfo": usages,
		"capacity": st.CapacityBytes, "freeCapacity": st.FreeBytes, "usedCapacity": st.UsedBytes,
	}, nil
}
