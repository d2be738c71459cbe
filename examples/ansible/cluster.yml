# Forms a cluster with a witness, protects services and adds floating addresses. A second run changes nothing.
#
#   ansible-playbook -i inventory.yml cluster.yml        (with --become unless you log in as root)
#
# The servers need the package holdfast and their services, and the witness needs holdfast-witness.
- name: Set up Holdfast
  hosts: servers:witness
  gather_facts: false
  any_errors_fatal: true
  vars:
    first: "{{ groups.servers[0] }}"
    identity: --node {{ inventory_hostname_short }} --lan net1={{ address }}
    admission: "{{ hostvars[first].address }} --token {{ (issued.stdout | from_json).token }}"
  tasks:
    - name: Create the cluster
      when: inventory_hostname == first
      ansible.builtin.command: holdfast cluster init {{ identity }} --json
      register: result
      changed_when: &changed result.rc == 0 and (result.stdout | from_json).changed

    - name: Join without writing tokens to any log
      no_log: true
      block:
        # A machine that has joined before only checks that its token is from the same cluster, and lets it expire.
        - name: Get a token for each of the other machines
          when: inventory_hostname != first
          delegate_to: "{{ first }}"
          ansible.builtin.command: holdfast cluster token --ttl 5m --json {{ '--witness' if inventory_hostname in groups.witness else '' }}
          register: issued
          changed_when: false

        - name: Join the other servers
          when: inventory_hostname in groups.servers[1:]
          throttle: 1
          ansible.builtin.command: holdfast cluster join {{ admission }} {{ identity }} --json
          register: result
          changed_when: *changed

        - name: Join the witness
          when: inventory_hostname in groups.witness
          ansible.builtin.command: holdfast-witness join {{ admission }} --name {{ inventory_hostname_short }} --json
          register: result
          changed_when: *changed
      rescue:
        - name: Show why a machine could not join
          no_log: false
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.stderr | default(ansible_failed_result.msg, true) }}"

    - name: Make the witness the arbiter
      when: inventory_hostname in groups.witness
      delegate_to: "{{ first }}"
      ansible.builtin.command: holdfast cluster arbiter witness name={{ inventory_hostname_short }} addr={{ address }} --json
      register: result
      changed_when: *changed

    - name: Protect the services
      when: inventory_hostname == first
      loop: "{{ protect | default([]) }}"
      ansible.builtin.command: holdfast protect {{ item }} --json
      register: result
      changed_when: *changed

    - name: Add the floating addresses
      when: inventory_hostname == first
      loop: "{{ floating | default([]) }}"
      ansible.builtin.command: holdfast float {{ item }} --json
      register: result
      changed_when: *changed
