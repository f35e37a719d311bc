// The go_package option of the protos expects this name.
module cadastre

go 1.19

require (
	github.com/cespare/xxhash/v2 v2.3.0
	github.com/mattn/go-sqlite3 v1.14.22
	golang.org/x/sys v0.21.0
	google.golang.org/grpc v1.64.1
	google.golang.org/protobuf v1.34.2
)
