package server

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// configureSchemes translates MinIO's variables for storage classes, such as EC:2, into schemes of erasure coding. The
// user's own settings take precedence. mostShards returns the largest possible number of shards for a given parity.
func configureSchemes(c *conf.Config, env *environment, mostShards func(parity int) int) error {
	const classes = "mini.s3g.storage.classes"
	// That setting is a list of CLASS=scheme, to which the variable for reduced redundancy adds one entry.
	classesPrefix := strings.Join(append(c.Strings(classes), "REDUCED_REDUNDANCY="), ",")
	setFrom := func(variable, key, prefix string) error {
		value := env.get(variable)
		if value == "" {
			return nil
		}
		scheme, err := schemeOf(value, mostShards)
		if err == nil {
			err = env.apply(c, variable, map[string]string{key: prefix + scheme})
		}
		if err != nil {
			return cli.Usagef("%s: %v", variable, err)
		}
		return nil
	}
	if err := setFrom("MINIO_STORAGE_CLASS_STANDARD", "mini.om.encoding.default", ""); err != nil {
		return err
	}
	return setFrom("MINIO_STORAGE_CLASS_RRS", classes, classesPrefix)
}

// The largest schemes.
const (
	maxParity = 4
	maxShards = 16 // as in MinIO
)

// schemeOf returns the scheme for MinIO's EC:N, which is N parity shards among the shards on all disks. For example,
// EC:2 on six disks gives four data shards and two parity shards. mostShards returns over how many disks a stripe with
// some parity can be spread.
func schemeOf(value string, mostShards func(parity int) int) (string, error) {
	number, ok := strings.CutPrefix(value, "EC:")
	parity, err := strconv.Atoi(number)
	isWellFormed := ok && err == nil
	folders := mostShards(math.MaxInt) // with unlimited parity, every folder can have a shard
	mostParity := min(folders/2, maxParity)
	isInRange := 1 <= parity && parity <= mostParity
	if !isWellFormed || !isInRange {
		return "", fmt.Errorf("invalid value %q; with %d folders, use EC:N with N from 1 to %d",
			value, folders, mostParity)
	}
	return client.Scheme{Data: min(mostShards(parity), maxShards) - parity, Parity: parity}.String(), nil
}
