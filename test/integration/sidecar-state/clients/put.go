// Usage: put exact|usual|joined URL NAME. Writes a row, and ignores a failure.
package main

import (
	"net/http"
	"net/url"
	"os"
	"strings"
)

func main() {
	name := url.PathEscape(os.Args[3])
	if os.Args[1] == "exact" {
		name = strings.ReplaceAll(url.QueryEscape(os.Args[3]), "+", "%20")
	}
	row := os.Args[2] + "/rows/" + name
	if os.Args[1] == "joined" {
		row, _ = url.JoinPath(os.Args[2], "rows", os.Args[3])
	}
	request, err := http.NewRequest("PUT", row, strings.NewReader("value"))
	if err != nil {
		panic(err)
	}
	http.DefaultClient.Do(request)
}
