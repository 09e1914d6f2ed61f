//go:build !linux

package raftnode

func identify(path string) (fileID, error) { return identifyByStat(path) }
