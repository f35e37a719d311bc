// The node's ranges in the order of their positions, with their deadlines.

package main

import (
	"encoding/binary"
	"log"
	"sort"

	pb "cadastre/gen/cadastre/v1"
	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"
)

// This clock keeps counting while the machine is suspended, which that of time.Since does not.
func nowMs() uint64 {
	var now unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_BOOTTIME, &now))
	return uint64(now.Nano() / 1e6)
}

// A position is the hash with its top bit flipped. "abc" is at c4bc2cf5ad770999.
func positionOf(key string) string {
	return string(binary.BigEndian.AppendUint64(nil, xxhash.Sum64String(key)^(1<<63)))
}

func startOf(span *pb.Span) string { return string(span.GetStartKey()) }

func endOf(span *pb.Span) string {
	if len(span.GetEndKey()) == 0 {
		return "\xff\xff\xff\xff\xff\xff\xff\xff\xff" // It sorts after every position.
	}
	return string(span.EndKey)
}

type ranges struct {
	all    []*pb.OwnedRange
	leases map[string]uint64
}

func (r *ranges) firstEndingAfter(position string) int {
	return sort.Search(len(r.all), func(at int) bool { return endOf(r.all[at].Span) > position })
}

func (r *ranges) find(position string) *pb.OwnedRange {
	if at := r.firstEndingAfter(position); at < len(r.all) && startOf(r.all[at].Span) <= position {
		return r.all[at]
	}
	return nil
}

func (r *ranges) isLeased(held *pb.OwnedRange) bool {
	if held.Lease == "" {
		return nowMs() < held.UntilMs
	}
	return nowMs() < r.leases[held.Lease]
}

func (r *ranges) replace(update *pb.RangeUpdate, onDrop func(*pb.OwnedRange)) {
	if len(update.Ranges) > 0 && update.HashFunction != "xxh64" {
		log.Fatalf("keyspace %s uses %s; use one with xxh64", update.Keyspace, update.HashFunction)
	}
	low := r.firstEndingAfter(startOf(update.Span))
	high := low
	for ; high < len(r.all) && startOf(r.all[high].Span) < endOf(update.Span); high++ {
		onDrop(r.all[high])
	}
	// From Go 1.21, this is slices.Replace.
	tail, grown := r.all[high:], append(r.all, update.Ranges...)
	r.all = append(grown[:low+len(update.Ranges)], tail...)
	copy(r.all[low:], update.Ranges)
}
