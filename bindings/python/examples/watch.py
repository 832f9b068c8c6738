"""A window that shows the nodes and events of a cluster. Start `npm start` or `skep up` first."""

import argparse
import queue
import threading
import time
import tkinter as tk
from tkinter import ttk

from skep_swarm import Cluster, SkepError, models

COLUMNS = {"Node": 130, "State": 130, "Progress": 210, "Download": 110, "Upload": 110}
MAX_EVENTS = 200

Update = tuple[list[models.Node], list[models.ClusterEvent]]


class Window(tk.Tk):
    def __init__(self, cluster: Cluster) -> None:
        super().__init__()
        self.title(f"Skep: {cluster.name}")
        self.cluster = cluster
        self.updates: queue.SimpleQueue[Update | SkepError] = queue.SimpleQueue()

        self.table = ttk.Treeview(self, columns=list(COLUMNS), show="headings", selectmode="browse")
        for name, width in COLUMNS.items():
            self.table.heading(name, text=name, anchor="w")
            self.table.column(name, width=width)
        self.table.tag_configure("down", foreground="firebrick")
        self.kill_button = ttk.Button(self, text="Kill the selected node", command=self.kill_selected)
        self.log = tk.Listbox(self, height=8, font="TkFixedFont")
        self.status = ttk.Label(self, text="Connecting…", wraplength=680)
        self.table.pack(fill="both", expand=True, padx=8, pady=8)
        self.kill_button.pack(anchor="w", padx=8)
        self.log.pack(fill="x", padx=8, pady=8)
        self.status.pack(anchor="w", padx=8, pady=(0, 8))

        # Requests run in threads, so a slow control API cannot freeze the window.
        threading.Thread(target=self.fetch_updates, daemon=True).start()
        self.show_updates()

    def fetch_updates(self) -> None:
        after = 0
        while True:
            try:
                events = list(self.cluster.events(after=after))
                self.updates.put((self.cluster.nodes(), events))
                after = events[-1]["sequence"] if events else after
            except SkepError as error:
                self.updates.put(error)
            time.sleep(0.5)

    def kill_selected(self) -> None:
        for slot in self.table.selection():
            threading.Thread(target=self.kill, args=[slot], daemon=True).start()

    def kill(self, slot: str) -> None:
        try:
            self.cluster.kill(slot)
        except SkepError as error:
            self.updates.put(error)

    def show_updates(self) -> None:
        while not self.updates.empty():
            update = self.updates.get()
            if isinstance(update, SkepError):
                self.status["text"] = str(update)
                if self.log.get(0) != str(update):
                    self.log.insert(0, str(update))
            else:
                self.show(*update)
        self.after(100, self.show_updates)

    def show(self, nodes: list[models.Node], events: list[models.ClusterEvent]) -> None:
        self.table.delete(*set(self.table.get_children()) - {node["slot"] for node in nodes})
        for node in nodes:
            if not self.table.exists(node["slot"]):
                self.table.insert("", "end", iid=node["slot"])
            self.table.item(
                node["slot"], values=cells(node), tags="" if node["state"] == "serving" else "down"
            )
        for event in events:
            clock = time.strftime("%H:%M:%S", time.localtime(event["atMs"] / 1000))
            self.log.insert(0, f"{clock}  {event['kind']:24} {event.get('slot', '')}")
        self.log.delete(MAX_EVENTS, "end")
        serving = sum(node["state"] == "serving" for node in nodes)
        self.status["text"] = f"{serving} of {len(nodes)} nodes are serving."


def cells(node: models.Node) -> list[str]:
    name = f"{node['slot']}@{node['generation']}"
    state = node["state"] + (", leader" if node.get("ringRole") == "leader" else "")
    torrents = node["torrents"]
    if not torrents:
        return [name, state, "", "", ""]
    done = sum(each["haveBytes"] for each in torrents) / (sum(each["lengthBytes"] for each in torrents) or 1)
    return [
        name,
        state,
        f"{'█' * int(done * 12):░<12} {int(done * 100)}%",
        f"{sum(each['downloadRate'] for each in torrents) / 1024:,.0f} KiB/s",
        f"{sum(each['uploadRate'] for each in torrents) / 1024:,.0f} KiB/s",
    ]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cluster", nargs="?", help="cluster name; optional if there is only one cluster")
    try:
        Window(Cluster.connect(parser.parse_args().cluster)).mainloop()
    except SkepError as error:
        raise SystemExit(str(error)) from None
