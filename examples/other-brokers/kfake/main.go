// Starts kfake for ../../start-times, whose class Launcher describes the lines that it reads and prints.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kfake"
)

func main() {
	fmt.Println("ready")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		brokers, err := strconv.Atoi(input.Text())
		if err != nil {
			log.Fatal(err)
		}
		cluster, err := kfake.NewCluster(kfake.NumBrokers(brokers), kfake.SeedTopics(1, "orders"))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(strings.Join(cluster.ListenAddrs(), ","))
	}
}
